package main

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"regexp"
	"time"

	"github.com/apache/rocketmq-client-go/v2/primitive"
)

// resetOffsets: a running push consumer reads again what an operator sets it back over.
func resetOffsets(e *env) string {
	const count = 20
	topic, _ := e.topic("t")
	p := e.producer()
	for i := range count {
		e.sendOK(p, message(topic, "", fmt.Sprint("m", i)))
	}
	got, again := newTally(), newTally()
	e.listen(e.name("g"), topic, "*", func(m *primitive.MessageExt) {
		got.add(id(m))
		if got.count(id(m)) > 1 {
			again.add(id(m))
		}
	})
	e.await("all", 60*time.Second, func() bool { return got.distinct() == count })
	route := e.request(e.resolver.Resolve()[0], 105, map[string]string{"topic": topic})
	for _, master := range regexp.MustCompile(`[{,]"?0"?:"([^"]+)"`).FindAllStringSubmatch(route, -1) {
		e.request(master[1], 222, map[string]string{"topic": topic, "group": e.name("g"), "timestamp": "0", "isForce": "true"})
	}
	e.await("all a second time", 60*time.Second, func() bool { return again.distinct() == count })
	return fmt.Sprintf("%d of %d came again", got.duplicates(), count)
}

// request returns header and body of the answer. Go's admin package cannot reset offsets.
func (e *env) request(address string, code int, fields map[string]string) string {
	conn, err := net.Dial("tcp", address)
	e.must(err)
	defer conn.Close()
	header, err := json.Marshal(map[string]any{"code": code, "language": "GO", "extFields": fields})
	e.must(err)
	e.must(binary.Write(conn, binary.BigEndian, []uint32{uint32(4 + len(header)), uint32(len(header))}))
	e.must(binary.Write(conn, binary.BigEndian, header))
	var size uint32
	e.must(binary.Read(conn, binary.BigEndian, &size))
	answer, err := io.ReadAll(io.LimitReader(conn, int64(size)))
	e.must(err)
	e.log("request %d: %q", code, answer)
	return string(answer)
}
