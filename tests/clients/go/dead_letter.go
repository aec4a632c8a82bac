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

const giveUp = 60 * time.Second

// deadLetter: one message that its consumer can never handle comes again until it has been tried often enough, and lies
// among the dead letters of the group then. All others are handled once.
func deadLetter(e *env) string {
	const count, retries, poison = 50, 2, "m25"
	topic, _ := e.topic("t")
	group := e.name("g")
	// A client that does not find the retry topic when it starts looks again after half a minute. So it is made now, by a
	// message that says where it came from, as one that is given back does.
	first := message("%RETRY%"+group, "", primer)
	first.WithProperty(primitive.PropertyRetryTopic, topic)
	e.make(first, producer.WithDefaultTopicQueueNums(1)) // it has one queue
	var lock sync.Mutex
	var tries []string
	sent, good := newTally(), newTally()
	e.consume(group, topic, "*", func(m *primitive.MessageExt) consumer.ConsumeResult {
		if id(m) != poison {
			good.add(id(m))
			return consumer.ConsumeSuccess
		}
		lock.Lock()
		defer lock.Unlock()
		tries = append(tries, fmt.Sprint(m.Topic, " ", m.ReconsumeTimes))
		return consumer.ConsumeRetryLater
	}, consumer.WithMaxReconsumeTimes(retries))
	p := e.producer()
	for i := range count {
		id := fmt.Sprint("m", i)
		e.sendOK(p, message(topic, "", id))
		if id != poison {
			sent.add(id)
		}
	}
	e.await("all tries", giveUp, func() bool {
		lock.Lock()
		defer lock.Unlock()
		return len(tries) > retries
	})
	e.mustBeDead(group, topic, poison)
	e.await("the others are handled", giveUp, func() bool { return len(good.missing(sent)) == 0 })
	e.same(sent, good)
	lock.Lock()
	defer lock.Unlock()
	wanted := fmt.Sprintf("%s 0, %s 1, %s 2", topic, topic, topic)
	e.check(strings.Join(tries, ", ") == wanted, "tried as %v", tries)
	return fmt.Sprintf("given up after %d tries, %d others came once", len(tries), good.distinct())
}

// mustBeDead fails unless the message of this id is what the group's dead letters begin with.
func (e *env) mustBeDead(group, topic, wanted string) {
	e.route("%DLQ%" + group)
	letters := make(chan *primitive.MessageExt, 1)
	e.listen(e.name("dead"), "%DLQ%"+group, "*", func(m *primitive.MessageExt) {
		select {
		case letters <- m:
		default:
		}
	})
	select {
	case m := <-letters:
		e.check(id(m) == wanted && m.GetProperty(primitive.PropertyRetryTopic) == topic, "the dead letter is %v", m)
	case <-time.After(guard(giveUp)):
		e.fail("no dead letter within %v", guard(giveUp))
	}
}
