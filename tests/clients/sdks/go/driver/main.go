// Makes one call of the Go SDK for each line of input. ../../README.md describes the lines.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	rmq "github.com/apache/rocketmq-clients/golang/v5"
	"github.com/apache/rocketmq-clients/golang/v5/credentials"
	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

type request struct {
	ID, Ref, DeliverAt                                                      int64
	Count, Seconds                                                          int32
	Op, Client, Endpoints, AccessKey, Secret, Topic, Group, Filter, Verdict string
	Body, MessageGroup, Transaction, Handle                                 string
	Tag, LiteTopic                                                          *string
	SQL, Lite                                                               bool
	Keys                                                                    []string
	Properties                                                              map[string]string
	Priority                                                                *int32
}

type object = map[string]any

type client interface {
	Start() error
}

var (
	clients, messages, verdicts sync.Map
	refs                        atomic.Int64
	output                      sync.Mutex
	ctx                         = context.Background()
)

func write(line object) {
	output.Lock()
	defer output.Unlock()
	json.NewEncoder(os.Stdout).Encode(line)
}

func view(m *rmq.MessageView) object {
	ref := refs.Add(1)
	messages.Store(ref, m)
	return object{"ref": ref, "id": m.GetMessageId(), "topic": m.GetTopic(), "body": string(m.GetBody()), "tag": m.GetTag(),
		"keys": m.GetKeys(), "properties": m.GetProperties(), "messageGroup": m.GetMessageGroup(),
		"liteTopic": m.GetLiteTopic(), "attempt": m.GetDeliveryAttempt()}
}

func ask(client string, m *rmq.MessageView) string {
	shown, verdict := view(m), make(chan string)
	verdicts.Store(shown["ref"], verdict)
	write(object{"client": client, "message": shown})
	return <-verdict
}

func create(r request) (client, error) {
	config := &rmq.Config{Endpoint: r.Endpoints, ConsumerGroup: r.Group,
		Credentials: &credentials.SessionCredentials{AccessKey: r.AccessKey, AccessSecret: r.Secret}}
	filters := map[string]*rmq.FilterExpression{r.Topic: rmq.NewFilterExpression(r.Filter)}
	if r.SQL {
		filters[r.Topic] = rmq.NewFilterExpressionWithType(r.Filter, rmq.SQL92)
	}
	checker := &rmq.TransactionChecker{Check: func(m *rmq.MessageView) rmq.TransactionResolution {
		return map[string]rmq.TransactionResolution{"COMMIT": rmq.COMMIT, "ROLLBACK": rmq.ROLLBACK}[ask(r.Client, m)]
	}}
	listener := rmq.WithPushMessageListener(&rmq.FuncMessageListener{Consume: func(m *rmq.MessageView) rmq.ConsumerResult {
		return map[string]rmq.ConsumerResult{"SUCCESS": rmq.SUCCESS, "FAILURE": rmq.FAILURE}[ask(r.Client, m)]
	}})
	switch {
	case r.Op == "producer":
		return rmq.NewProducer(config, rmq.WithTopics(r.Topic), rmq.WithTransactionChecker(checker))
	case r.Op == "simple":
		return rmq.NewSimpleConsumer(config, rmq.WithSimpleSubscriptionExpressions(filters),
			rmq.WithSimpleAwaitDuration(time.Duration(r.Seconds)*time.Second))
	case r.Lite:
		return rmq.NewLitePushConsumer(config, rmq.NewLitePushConsumerConfig(r.Topic, 30*time.Second), listener)
	default:
		return rmq.NewPushConsumer(config, rmq.WithPushSubscriptionExpressions(filters), listener)
	}
}

func send(producer rmq.Producer, r request) (any, error) {
	m := &rmq.Message{Topic: r.Topic, Body: []byte(r.Body), Tag: r.Tag, LiteTopic: r.LiteTopic}
	m.SetKeys(r.Keys...)
	for name, value := range r.Properties {
		m.AddProperty(name, value)
	}
	if r.MessageGroup != "" {
		m.SetMessageGroup(r.MessageGroup)
	}
	if r.DeliverAt != 0 {
		m.SetDelayTimestamp(time.Unix(r.DeliverAt, 0))
	}
	if r.Priority != nil {
		m.SetPriority(*r.Priority)
	}
	var receipts []*rmq.SendReceipt
	var err error
	transaction := producer.BeginTransaction()
	if r.Transaction == "" {
		receipts, err = producer.Send(ctx, m)
	} else {
		receipts, err = producer.SendWithTransaction(ctx, m, transaction)
	}
	if err != nil {
		return nil, err
	}
	switch r.Transaction {
	case "COMMIT":
		err = transaction.Commit()
	case "ROLLBACK":
		err = transaction.RollBack()
	}
	return object{"id": receipts[0].MessageID, "handle": receipts[0].RecallHandle}, err
}

func call(r request) (any, error) {
	c, _ := clients.Load(r.Client)
	m, _ := messages.Load(r.Ref)
	duration := time.Duration(r.Seconds) * time.Second
	switch r.Op {
	case "producer", "simple", "push":
		created, err := create(r)
		if err != nil {
			return nil, err
		}
		clients.Store(r.Client, created)
		return true, created.Start()
	case "send":
		return send(c.(rmq.Producer), r)
	case "recall":
		return c.(rmq.Producer).Recall(ctx, r.Topic, r.Handle)
	case "receive":
		received, err := c.(rmq.SimpleConsumer).Receive(ctx, r.Count, duration)
		// This SDK reports an empty poll as an error.
		if status, ok := rmq.AsErrRpcStatus(err); ok && status.Code == int32(v2.Code_MESSAGE_NOT_FOUND) {
			err = nil
		}
		shown := []object{}
		for _, message := range received {
			shown = append(shown, view(message))
		}
		return shown, err
	case "ack":
		return true, c.(rmq.SimpleConsumer).Ack(ctx, m.(*rmq.MessageView))
	case "change":
		return true, c.(rmq.SimpleConsumer).ChangeInvisibleDuration(m.(*rmq.MessageView), duration)
	case "subscribe":
		return true, c.(rmq.LitePushConsumer).SubscribeLite(*r.LiteTopic)
	case "verdict":
		verdict, _ := verdicts.LoadAndDelete(r.Ref)
		verdict.(chan string) <- r.Verdict
		return true, nil
	}
	return nil, fmt.Errorf("unknown operation %s", r.Op)
}

func main() {
	input := json.NewDecoder(os.Stdin)
	for {
		var r request
		if input.Decode(&r) != nil {
			return
		}
		go func() {
			if result, err := call(r); err != nil {
				write(object{"id": r.ID, "error": err.Error()})
			} else {
				write(object{"id": r.ID, "result": result})
			}
		}()
	}
}
