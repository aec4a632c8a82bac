package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
)

func keyOf(user string) primitive.Credentials {
	return primitive.Credentials{AccessKey: user, SecretKey: setting(strings.ToUpper(user)+"_SECRET", "")}
}

// closed has two ordinary users of a closed cluster: "publisher" may only send, "subscriber" only consume. Topic and
// group are called CLOSED_NAME. This client has no TLS.
func closed(e *env) string {
	name := setting("CLOSED_NAME", "")
	withToken := keyOf("publisher")
	withToken.SecurityToken = "which this client sends, but does not sign"
	p := e.producer(producer.WithCredentials(withToken))
	e.sendOK(p, message(name, "", "single"))
	e.sendOK(p, message(name, "", "again"))
	_, err := p.SendSync(e.ctx, message(name, "", "batch1"), message(name, "", "batch2"))
	e.must(err)

	got, inOrder := newTally(), newTally()
	e.consume(name, name, "*", func(m *primitive.MessageExt) consumer.ConsumeResult {
		if got.add(id(m)) && id(m) == "again" {
			return consumer.ConsumeRetryLater
		}
		if m.GetProperty(primitive.PropertyRetryTopic) != "" {
			got.add("by way of the broker")
		}
		return consumer.ConsumeSuccess
	}, consumer.WithCredentials(keyOf("subscriber")))
	e.listen(name+"-orderly", name, "*", func(m *primitive.MessageExt) { inOrder.add(id(m)) },
		consumer.WithCredentials(keyOf("subscriber")), consumer.WithConsumerOrder(true))
	e.await("all messages, and the retry", time.Minute, func() bool { return got.distinct() == 5 && inOrder.distinct() == 4 })
	if setting("CLOSED_CHECKS_KEYS", "") == "" {
		return "sent and consumed with keys that nobody looks at"
	}

	refusals := map[string]primitive.Credentials{
		"not signed":    {},
		"does not fit":  {AccessKey: "publisher", SecretKey: "a guess"},
		"no permission": keyOf("subscriber"),
	}
	for words, key := range refusals {
		_, err := e.producer(producer.WithCredentials(key)).SendSync(e.ctx, message(name, "", "refused"))
		e.check(strings.Contains(fmt.Sprint(err), words), "not %q, but %v", words, err)
	}
	return "without TLS: sends, batch, retry, queue locks; 3 refusals"
}
