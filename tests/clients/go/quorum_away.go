package main

import (
	"fmt"
	"os/exec"
	"sync"
	"sync/atomic"
	"time"

	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
)

// quorumOutage delays steps of consumers until the quorum is away.
type quorumOutage struct {
	waiting atomic.Int32 // steps that wait for it
	began   chan struct{}
}

func (o *quorumOutage) awaitBegin() {
	o.waiting.Add(1)
	<-o.began
}

// quorumAway: while the broker group has no quorum, one consumer asks for its offsets and another gives a message back
// for a retry, directly and through mqspool. No message is skipped or lost. For LedgerMQ only.
func quorumAway(e *env) string {
	lengths := []int{1, 3, 8, 15}
	var done []func() bool
	for _, seconds := range lengths {
		o := &quorumOutage{began: make(chan struct{})}
		for _, way := range []string{"NAMESRV_ADDR", "SPOOL_ADDR"} {
			name := fmt.Sprint(seconds, "s-", way)
			via := consumer.WithNsResolver(primitive.NewPassthroughResolver([]string{setting(way, "")}))
			done = append(done, startWithBacklog(e, name, o, via), failOnce(e, name, o, via))
		}
		e.await("all four consumers wait for the outage", 2*giveUp, func() bool { return o.waiting.Load() == 4 })
		e.runHook("QUORUM_AWAY_CMD")
		close(o.began)
		time.Sleep(time.Duration(seconds) * time.Second)
		e.runHook("QUORUM_BACK_CMD")
	}
	for i, isDone := range done {
		what := []string{"its backlog", "the message that it gave back"}[i%2]
		e.await(fmt.Sprintf("consumer %d of the outage of %d s has %s", i%4, lengths[i/4], what), 2*giveUp, isDone)
	}
	return fmt.Sprintf("%d groups lost nothing in outages of %v s", len(done), lengths)
}

// startWithBacklog starts a consumer that would begin at the end if its group had no offset. Its allocation strategy,
// which runs just before the offset query, waits for the outage.
func startWithBacklog(e *env, name string, o *quorumOutage, via consumer.Option) func() bool {
	topic, group := e.name(name+"-backlog"), e.name(name+"-late")
	e.make(message(topic, "", primer), producer.WithDefaultTopicQueueNums(1))
	sent, got := newTally(), newTally()
	p := e.producer(producer.WithQueueSelector(oneQueue{}))
	for i := range 10 {
		e.sendOK(p, message(topic, "", fmt.Sprint("m", i)))
		sent.add(fmt.Sprint("m", i))
	}
	output, err := exec.Command("bash", "-c", fmt.Sprintf("%s %s %s 1", setting("COMMIT_OFFSET_CMD", "false"), group, topic)).CombinedOutput()
	e.check(err == nil, "COMMIT_OFFSET_CMD: %s", output)
	var first sync.Once
	late := func(group, me string, queues []*primitive.MessageQueue, members []string) []*primitive.MessageQueue {
		if len(queues) > 0 && queues[0].Topic == topic {
			first.Do(o.awaitBegin)
		}
		return consumer.AllocateByAveragely(group, me, queues, members)
	}
	go e.listen(group, topic, "*", func(m *primitive.MessageExt) { got.add(id(m)) }, via, consumer.WithStrategy(late),
		consumer.WithConsumeFromWhere(consumer.ConsumeFromLastOffset))
	return func() bool { return len(got.missing(sent)) == 0 }
}

// failOnce starts a consumer whose handler fails during the outage. This client takes any answer to the request that
// gives the message back for a success.
func failOnce(e *env, name string, o *quorumOutage, via consumer.Option) func() bool {
	topic, group := e.name(name+"-flaky"), e.name(name+"-failing")
	retries := message("%RETRY%"+group, "", primer) // as in deadLetter
	retries.WithProperty(primitive.PropertyRetryTopic, topic)
	e.make(retries, producer.WithDefaultTopicQueueNums(1))
	e.make(message(topic, "", "flaky"))
	tries := newTally()
	e.consume(group, topic, "*", func(m *primitive.MessageExt) consumer.ConsumeResult {
		if !tries.add(id(m)) {
			return consumer.ConsumeSuccess
		}
		o.awaitBegin()
		return consumer.ConsumeRetryLater
	}, via)
	return func() bool { return tries.count("flaky") > 1 }
}
