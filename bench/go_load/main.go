// The load of tests/chaos/java/Load.java, from RocketMQ's Go client with its default settings. Every transaction commits,
// and no body is padded.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	rocketmq "github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
	"github.com/apache/rocketmq-client-go/v2/rlog"
)

const keys = 8

var name string

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func note(event, stream, number, detail string) {
	fmt.Println(time.Now().UnixMilli(), event, stream, number, strings.ReplaceAll(detail, "\n", " "))
}

func consume(namesrv []string, group, stream string, orderly bool) {
	c, err := rocketmq.NewPushConsumer(consumer.WithNameServer(namesrv), consumer.WithGroupName(name+group),
		consumer.WithConsumerOrder(orderly))
	must(err)
	must(c.Subscribe(name+"_"+stream, consumer.MessageSelector{},
		func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
			for _, m := range messages {
				note("received", stream, string(m.Body), fmt.Sprintf("%d:%d", m.Queue.QueueId, m.QueueOffset))
			}
			return consumer.ConsumeSuccess, nil
		}))
	must(c.Start())
}

func produce(stream string, pause time.Duration, send func(*primitive.Message) (*primitive.SendResult, error)) {
	for n := 0; ; n++ {
		number := strconv.Itoa(n)
		result, err := send(primitive.NewMessage(name+"_"+stream, []byte(number)).WithShardingKey(strconv.Itoa(n % keys)))
		if err == nil && result.Status == primitive.SendOK {
			note("acknowledged", stream, number, fmt.Sprintf("%d:%d", result.MessageQueue.QueueId, result.QueueOffset))
		} else {
			note("failed", stream, number, fmt.Sprint(err))
		}
		time.Sleep(pause)
	}
}

func sender(options ...producer.Option) func(*primitive.Message) (*primitive.SendResult, error) {
	p, err := rocketmq.NewProducer(options...)
	must(err)
	must(p.Start())
	return func(m *primitive.Message) (*primitive.SendResult, error) { return p.SendSync(context.Background(), m) }
}

type commits struct{}

func (commits) ExecuteLocalTransaction(*primitive.Message) primitive.LocalTransactionState {
	return primitive.CommitMessageState
}

func (commits) CheckLocalTransaction(*primitive.MessageExt) primitive.LocalTransactionState {
	return primitive.CommitMessageState
}

func main() {
	rlog.SetLogLevel("fatal")
	namesrv := []string{os.Args[1]}
	name = os.Args[2]
	pause, err := time.ParseDuration(os.Args[3] + "ms")
	must(err)
	consume(namesrv, "_push", "plain", false)
	consume(namesrv, "_orderly", "keyed", true)
	at := producer.WithNameServer(namesrv)
	go produce("plain", pause, sender(at, producer.WithGroupName(name+"_plain")))
	go produce("keyed", pause, sender(at, producer.WithGroupName(name+"_keyed"),
		producer.WithQueueSelector(producer.NewHashQueueSelector())))
	transactional, err := rocketmq.NewTransactionProducer(commits{}, at, producer.WithGroupName(name+"_transactions"))
	must(err)
	must(transactional.Start())
	go produce("half", pause, func(m *primitive.Message) (*primitive.SendResult, error) {
		result, err := transactional.SendMessageInTransaction(context.Background(), m)
		if err != nil {
			return nil, err
		}
		return result.SendResult, nil
	})
	_, err = io.Copy(io.Discard, os.Stdin)
	must(err)
}
