package main

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
)

// orderlySuspend: an orderly consumer that cannot handle a message now suspends its queue: the message comes again, and
// those behind it wait. One that it never can handle ends among the dead letters, and the queue goes on.
func orderlySuspend(e *env) string {
	const count, slow, poison, retries = 20, 5, 10, 2
	topic, _ := e.topic("t")
	group := e.name("g")
	var lock sync.Mutex
	var seen, wanted []string
	done := make(chan struct{})
	e.consume(group, topic, "*", func(m *primitive.MessageExt) consumer.ConsumeResult {
		lock.Lock()
		defer lock.Unlock()
		seen = append(seen, fmt.Sprint(id(m), " ", m.ReconsumeTimes))
		if id(m) == fmt.Sprint("m", poison) || id(m) == fmt.Sprint("m", slow) && m.ReconsumeTimes < retries {
			return consumer.SuspendCurrentQueueAMoment
		}
		if id(m) == fmt.Sprint("m", count-1) {
			close(done)
		}
		return consumer.ConsumeSuccess
	}, consumer.WithConsumerOrder(true), consumer.WithMaxReconsumeTimes(retries),
		consumer.WithSuspendCurrentQueueTimeMillis(100*time.Millisecond))
	p := e.producer(producer.WithQueueSelector(oneQueue{}))
	for i := range count {
		e.sendOK(p, message(topic, "", fmt.Sprint("m", i)))
		tries := map[int]int{slow: retries, poison: retries + 1}[i] // this client tries once more than Java's
		for n := 0; n <= tries; n++ {
			wanted = append(wanted, fmt.Sprint("m", i, " ", n))
		}
	}
	select {
	case <-done:
	case <-time.After(guard(giveUp)):
		e.fail("the last message does not come")
	}
	e.mustBeDead(group, topic, fmt.Sprint("m", poison))
	lock.Lock()
	defer lock.Unlock()
	e.check(strings.Join(seen, ",") == strings.Join(wanted, ","), "came as %v", seen)
	return fmt.Sprintf("%d messages in order, one of them %d times, one %d times", count, retries+1, retries+2)
}
