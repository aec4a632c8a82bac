package main

// This file has the four sequential specifications. Each describes one key, and its state is a string.

import (
	"strconv"
	"strings"
	"time"
)

type model struct {
	name    string
	calls   []string
	initial string
	// step reports whether a call can have its result in this state, and returns the state after it.
	step func(state string, c call) (bool, string)
	// staleReads names the calls that observe the state.
	staleReads []string
	// stale returns the result that the read would have had before the write, which precedes it. It returns "" unless
	// that result is impossible, whatever the key's other calls did.
	stale func(write, read call, calls []call) string
}

var models = []model{
	{"queue", []string{"append", "maxOffset", "pull"}, "", stepQueue, []string{"maxOffset", "pull"}, staleQueue},
	{"offset", []string{"commitOffset", "query"}, "none", stepOffset, []string{"query"}, staleOffset},
	{"lock", []string{"lock", "unlock"}, "", stepLock, []string{"lock"}, staleLock},
	{"transaction", []string{"commit", "rollback", "outcome", "copies"}, undecided, stepTransaction,
		[]string{"outcome", "copies", "rollback"}, staleTransaction},
}

func (c call) returns(result string) bool {
	return c.result == result || c.result == unknown
}

// A queue is a list of bodies, each followed by a comma. An append returns the old length, and maxOffset the length. A
// pull returns "LENGTH:BODIES", with the bodies from its offset on: at least one if there is one.
func stepQueue(state string, c call) (bool, string) {
	length := strconv.Itoa(strings.Count(state, ","))
	switch c.name {
	case "append":
		return c.returns(length), state + c.argument + ","
	case "maxOffset":
		return c.returns(length), state
	}
	from, err := strconv.Atoi(c.argument)
	rest := state
	for range from {
		_, rest, _ = strings.Cut(rest, ",")
	}
	end, bodies, _ := strings.Cut(c.result, ":")
	return c.name == "pull" && err == nil && end == length && strings.HasPrefix(rest, bodies) && (bodies != "" || rest == ""), state
}

func staleQueue(write, read call, _ []call) string {
	if write.name == "append" && read.name == "maxOffset" {
		return write.result
	}
	if write.name == "append" && read.argument == write.result {
		return write.result + ":"
	}
	return ""
}

// A group's offset on a queue is a register. A commit sets it, also backwards, and a query returns it.
func stepOffset(state string, c call) (bool, string) {
	if c.name == "commitOffset" {
		return c.returns("ok"), c.argument
	}
	return c.name == "query" && c.returns(state), state
}

// No value is committed twice, so one that was overwritten cannot return.
func staleOffset(write, _ call, calls []call) string {
	older := ""
	for _, c := range calls {
		if write.name == "commitOffset" && c.name == write.name && c.precedes(write) {
			older = c.argument
		}
	}
	return older
}

// A lock has one holder or none. It is granted exactly if it is free or the caller's, and only its holder frees it.
func stepLock(holder string, c call) (bool, string) {
	mayChange := holder == "" || holder == c.argument
	switch {
	case c.name == "lock" && mayChange:
		return c.returns("ok"), c.argument
	case c.name == "lock":
		return c.returns("refused"), holder
	case mayChange:
		holder = ""
	}
	return c.name == "unlock" && c.returns("ok"), holder
}

// lockLifetime is a little less than lockLiveTimeMs, because the broker measures that with another clock.
const lockLifetime = 55 * time.Second

// beforeExpiry returns what is known of a lock for as long as it cannot have expired.
func beforeExpiry(calls []call) []call {
	endNs := calls[0].callNs + lockLifetime.Nanoseconds()
	var early []call
	for _, c := range calls {
		if c.returnNs < endNs {
			early = append(early, c)
		} else if c.callNs < endNs {
			early = append(early, c.withUnknownResult())
		}
	}
	return early
}

func staleLock(write, read call, calls []call) string {
	if write.name != "lock" || write.result != "ok" || write.argument == read.argument {
		return ""
	}
	for _, c := range calls {
		if c.name == "unlock" && c.argument == write.argument && !c.precedes(write) && !read.precedes(c) {
			return ""
		}
	}
	return "ok"
}

const (
	undecided  = "UNDECIDED"
	committed  = "COMMITTED"
	rolledBack = "ROLLED_BACK"
)

// A transaction begins with its acknowledged half message. The first decision counts, an equal one is accepted again, and
// a contrary one is refused. From the commit on its queue has the message once, and otherwise not at all.
func stepTransaction(state string, c call) (bool, string) {
	decision, decides := map[string]string{"commit": committed, "rollback": rolledBack}[c.name]
	switch {
	case decides && (state == undecided || state == decision):
		return c.returns("ok"), decision
	case decides:
		return c.returns("refused"), state
	case c.name == "outcome":
		return c.returns(state), state
	case state == committed:
		return c.name == "copies" && c.returns("1"), state
	}
	return c.name == "copies" && c.returns("0"), state
}

func staleTransaction(write, read call, _ []call) string {
	if write.name != "commit" || write.result != "ok" {
		return ""
	}
	return map[string]string{"outcome": undecided, "copies": "0", "rollback": "ok"}[read.name]
}
