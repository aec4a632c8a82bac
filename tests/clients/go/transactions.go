package main

import (
	"fmt"
	"strings"
	"sync"
	"time"

	rocketmq "github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
)

// What the local transaction says, and what became of it: ids end with one of these.
var transactionKinds = []string{"commit commit", "rollback rollback", "unknown commit", "unknown rollback"}

// books are the sender's own. Whoever says "unknown" says it once more when he is asked for the first time.
type books struct {
	asked     *tally
	meanwhile func() // during each local transaction
}

func (b *books) state(word string) primitive.LocalTransactionState {
	switch word {
	case "commit":
		return primitive.CommitMessageState
	case "rollback":
		return primitive.RollbackMessageState
	}
	return primitive.UnknowState // spelt so by the client
}

func (b *books) ExecuteLocalTransaction(m *primitive.Message) primitive.LocalTransactionState {
	b.meanwhile()
	return b.state(strings.Fields(m.GetKeys())[1])
}

func (b *books) CheckLocalTransaction(m *primitive.MessageExt) primitive.LocalTransactionState {
	words := strings.Fields(id(m))
	if b.asked.add(id(m)) {
		return b.state(words[1])
	}
	return b.state(words[2])
}

// decided says whether everything that the local transactions left open has been decided.
func (b *books) decided(ids *tally) bool {
	ids.lock.Lock()
	defer ids.lock.Unlock()
	for id := range ids.counts {
		if strings.Contains(id, "unknown") && b.asked.count(id) < 2 {
			return false
		}
	}
	return true
}

func (e *env) transactionProducer(b *books) rocketmq.TransactionProducer {
	p, err := rocketmq.NewTransactionProducer(b, producer.WithNsResolver(e.resolver), producer.WithGroupName(e.name("p")),
		producer.WithInstanceName(e.instance()), producer.WithQueueSelector(oneQueue{}))
	e.must(err)
	e.must(p.Start())
	e.atEnd(p.Shutdown)
	return p
}

// transactions: local transactions end with commit, rollback or "unknown"; who says "unknown" is asked later. One of each
// kind is under way while the leader is killed: its half message is stored, its decision comes later. Its producer ends,
// too, and another one of the group is asked (this client tells a new leader of itself after up to half a minute, but at
// once when it starts). What was committed is in the queue once, what was rolled back is not.
func transactions(e *env) string {
	const rounds, decide = 10, 60 * time.Second
	topic, _ := e.topic("t")
	b := &books{asked: newTally(), meanwhile: func() {}}
	ids, committed, got := newTally(), newTally(), newTally()
	send := func(p rocketmq.TransactionProducer, name string) {
		var all sync.WaitGroup
		for _, kind := range transactionKinds {
			id := name + " " + kind
			ids.add(id)
			if strings.HasSuffix(id, " commit") {
				committed.add(id)
			}
			all.Go(func() {
				result, err := p.SendMessageInTransaction(e.ctx, message(topic, "", id))
				if err != nil || result.Status != primitive.SendOK {
					e.log("half of %s: %v, %v", id, result, err)
				}
			})
		}
		all.Wait()
	}
	first := e.transactionProducer(b)
	for i := range rounds {
		send(first, fmt.Sprint("early", i))
	}
	var stored sync.WaitGroup
	stored.Add(len(transactionKinds))
	killed := make(chan struct{})
	b.meanwhile = func() {
		stored.Done()
		<-killed
	}
	ended := make(chan struct{})
	go func() {
		send(first, "meanwhile")
		close(ended)
	}()
	stored.Wait()
	e.killLeader()
	close(killed)
	<-ended
	e.must(first.Shutdown())

	b.meanwhile = func() {}
	second := e.transactionProducer(b)
	send(second, "late")
	e.listen(e.name("g"), topic, "*", func(m *primitive.MessageExt) { got.add(id(m)) })
	e.await("what was committed has come", decide, func() bool { return len(got.missing(committed)) == 0 })
	e.await("all are decided", decide, func() bool { return b.decided(ids) })
	send(second, "last") // its "unknown" ones come when they were asked for twice: long after all others
	e.await("the last one has come", decide, func() bool { return len(got.missing(committed)) == 0 })
	e.same(committed, got)
	return fmt.Sprintf("%d of %d committed and came once, the others never; %d were asked for", committed.distinct(),
		ids.distinct(), b.asked.distinct())
}
