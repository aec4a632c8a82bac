package main

import (
	"context"
	"fmt"
	"log"
	"time"

	rmq "github.com/apache/rocketmq-clients/golang/v5"
	"github.com/apache/rocketmq-clients/golang/v5/credentials"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	ctx := context.Background()
	config := &rmq.Config{Endpoint: "127.0.0.1:8081", ConsumerGroup: "readers", Credentials: &credentials.SessionCredentials{}}

	producer, err := rmq.NewProducer(config, rmq.WithTopics("Hello"))
	check(err)
	check(producer.Start())
	defer producer.GracefulStop()
	_, err = producer.Send(ctx, &rmq.Message{Topic: "Hello", Body: []byte("hello, ledger")})
	check(err)

	consumer, err := rmq.NewSimpleConsumer(config, rmq.WithSimpleAwaitDuration(10*time.Second),
		rmq.WithSimpleSubscriptionExpressions(map[string]*rmq.FilterExpression{"Hello": rmq.SUB_ALL}))
	check(err)
	check(consumer.Start())
	defer consumer.GracefulStop()
	messages, err := consumer.Receive(ctx, 16, 30*time.Second)
	check(err)
	for _, message := range messages {
		fmt.Println(string(message.GetBody()))
		check(consumer.Ack(ctx, message))
	}
}
