package main

import (
	"fmt"
	"reflect"
	"strings"
	"time"

	rocketmq "github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
)

// placeKeys sends one message for each of a fixed set of keys. It returns the queues of those that were stored, and
// adds their ids to sent.
func placeKeys(e *env, p rocketmq.Producer, topic string, sent *tally) map[string]primitive.MessageQueue {
	const keys = 24
	places := map[string]primitive.MessageQueue{}
	for i := range keys {
		key, name := fmt.Sprint("k", i), fmt.Sprint(sent.distinct())
		if result, err := p.SendSync(e.ctx, message(topic, "", name).WithShardingKey(key)); err != nil {
			e.log("%s in %s: %v", key, topic, err)
		} else {
			places[key] = *result.MessageQueue
			sent.add(name)
		}
	}
	return places
}

// absentMember kills one of three broker groups. No key of an ordered topic moves, a new consumer reads the other
// groups, and producers reach the group again when it returns.
func absentMember(e *env) string {
	// A third of the consumer's rebalances ask the absent group, and the next one comes after 20 s.
	const limit, rebalanceLimit = 60 * time.Second, 300 * time.Second
	victim, address := setting("VICTIM_NAME", ""), setting("VICTIM_ADDR", "")
	ordered, deleted, lone := e.name("ordered"), e.name("deleted"), e.name("lone")
	newProducer := func() rocketmq.Producer {
		return e.producer(producer.WithQueueSelector(producer.NewHashQueueSelector()))
	}
	e.mqadmin("updateTopic", "-b", address, "-t", lone, "-a", "+message.type=FIFO")
	for _, topic := range []string{deleted, ordered} {
		e.mqadmin("updateTopic", "-c", "RaftCluster", "-t", topic, "-r", "2", "-w", "2", "-o", "true")
	}
	route := func() string { return e.mqadmin("topicRoute", "-t", ordered) }
	e.await("the whole route", limit, func() bool { return strings.Count(route(), "writeQueueNums") == 3 })
	sent, got, bystander := newTally(), newTally(), newProducer()
	before, loneBefore := placeKeys(e, newProducer(), ordered, sent), placeKeys(e, bystander, lone, newTally())
	surviving := map[string]primitive.MessageQueue{}
	for key, queue := range before {
		if queue.BrokerName != victim {
			surviving[key] = queue
		}
	}
	e.check(0 < len(surviving) && len(surviving) < len(before), "the keys are not spread: %v", before)
	e.check(len(loneBefore) == len(before), "sends have failed before the outage")

	e.runHook("KILL_VICTIM_CMD")
	e.await("the group is absent", limit, func() bool { return strings.Contains(route(), "orderTopicConf") })
	during := placeKeys(e, newProducer(), ordered, sent)
	e.check(reflect.DeepEqual(during, surviving), "the keys went to %v, not to %v", during, surviving)
	e.check(len(placeKeys(e, newProducer(), lone, newTally())) == 0, "another group has created %s", lone)
	e.listen(e.name("g"), ordered, "*", func(m *primitive.MessageExt) { got.add(id(m)) }, consumer.WithConsumerOrder(true))
	e.await("the running groups are consumed", rebalanceLimit, func() bool { return got.distinct() == 2*len(surviving) })
	// The client has one address for each group, and never replaces the last route of a deleted topic.
	e.check(len(placeKeys(e, bystander, deleted, newTally())) == len(surviving), "keys of %s have moved", deleted)
	e.mqadmin("deleteTopic", "-c", "RaftCluster", "-t", deleted)

	e.runHook("START_VICTIM_CMD")
	e.await("the group's other topic takes sends", limit, func() bool {
		return reflect.DeepEqual(placeKeys(e, bystander, lone, newTally()), loneBefore)
	})
	after := placeKeys(e, newProducer(), ordered, sent)
	e.check(reflect.DeepEqual(after, before), "the keys went to %v, not to %v", after, before)
	return fmt.Sprintf("%d of %d keys waited for their group, and none moved", len(before)-len(surviving), len(before))
}
