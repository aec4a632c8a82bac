package main

// This file reads a history. A line that begins with "#" is a remark, and any other is a call:
//
//	MODEL KEY CLIENT REPLICA CALL_NS RETURN_NS NAME ARGUMENT RESULT
//
// A write whose outcome is unknown has the result "?". Reads without a result are left out.

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
)

const (
	unknown = "?"
	never   = math.MaxInt64
)

type call struct {
	client                 int
	replica                string
	callNs, returnNs       int64
	name, argument, result string
}

// precedes reports whether c had its result before the other call began.
func (c call) precedes(other call) bool {
	return c.returnNs < other.callNs
}

// withUnknownResult returns a call that may take effect at any time after it began, or not at all.
func (c call) withUnknownResult() call {
	c.result, c.returnNs = unknown, never
	return c
}

// A history has the calls of each model by key, in the order in which they began.
type history map[string]map[int][]call

func readHistory(input io.Reader) (history, error) {
	all := history{}
	ended := false
	lines := bufio.NewScanner(input)
	for lines.Scan() {
		line := lines.Text()
		ended = line == "# end"
		if strings.HasPrefix(line, "#") {
			continue
		}
		var model string
		var key int
		var c call
		_, err := fmt.Sscan(line, &model, &key, &c.client, &c.replica, &c.callNs, &c.returnNs, &c.name, &c.argument, &c.result)
		if err != nil {
			return nil, fmt.Errorf("line %q: %w", line, err)
		}
		if c.result == unknown {
			c = c.withUnknownResult()
		}
		if all[model] == nil {
			all[model] = map[int][]call{}
		}
		all[model][key] = append(all[model][key], c)
	}
	if !ended {
		return nil, fmt.Errorf("the history has no end (read error: %v)", lines.Err())
	}
	for _, keys := range all {
		for _, calls := range keys {
			slices.SortFunc(calls, func(a, b call) int { return cmp.Compare(a.callNs, b.callNs) })
		}
	}
	return all, nil
}
