package main

import (
	"fmt"
	"time"

	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
)

// requestReply: each request returns the reply that a consumer made for it.
func requestReply(e *env) string {
	const count = 20
	topic, _ := e.topic("t")
	replier := e.producer()
	e.listen(e.name("g"), topic, "*", func(request *primitive.MessageExt) {
		reply, err := consumer.CreateReplyMessage(request, nil)
		if err == nil {
			reply.Body = append([]byte("re: "), request.Body...) // CreateReplyMessage sets no body
			_, err = replier.SendSync(e.ctx, reply)
		}
		if err != nil {
			e.log("reply to %s: %v", id(request), err)
		}
	})
	requester := e.producer()
	// A broker cannot push a reply before the requester's first heartbeat, which this client sends after a second or more.
	e.await("the first reply", 60*time.Second, func() bool {
		_, err := requester.Request(e.ctx, 2*time.Second, message(topic, "", "first"))
		return err == nil
	})
	for i := range count {
		request := message(topic, "", fmt.Sprint("q", i))
		reply, err := requester.Request(e.ctx, 50*time.Second, request)
		e.must(err)
		e.check(string(reply.Body) == "re: "+string(request.Body), "the reply to %s is %s", request.Body, reply.Body)
	}
	return fmt.Sprintf("%d requests got their own replies", count)
}
