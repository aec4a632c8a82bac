package main

import (
	"fmt"
	"strconv"
	"time"

	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
)

// sqlFilter: a push consumer with an SQL condition gets what fits and no other.
func sqlFilter(e *env) string {
	const count = 60
	topic, _ := e.topic("t")
	p := e.producer()
	wanted, got := newTally(), newTally()
	for n := range count {
		m := message(topic, "red", fmt.Sprintf("m%d", n))
		m.WithProperty("n", strconv.Itoa(n))
		e.sendOK(p, m)
		if n >= 20 {
			wanted.add(fmt.Sprintf("m%d", n))
		}
	}
	selector := consumer.MessageSelector{Type: consumer.SQL92, Expression: "TAGS = 'red' AND n >= 20"}
	e.consumeBy(e.name("g"), topic, selector, func(m *primitive.MessageExt) consumer.ConsumeResult {
		got.add(id(m))
		return consumer.ConsumeSuccess
	})
	e.await("all that fit", 60*time.Second, func() bool { return len(got.missing(wanted)) == 0 })
	e.same(wanted, got)
	return fmt.Sprintf("%d of %d fit and came, no other", wanted.distinct(), count)
}
