// This program has Porcupine judge the history that Recorder.java printed, one key at a time.
//
//	check HISTORY DIRECTORY
//
// It prints "PASS what: details" or "FAIL what: details" twice for each model: the history is linearizable, and it is no
// longer so with one stale read. For the first keys that fail, it writes Porcupine's visualization into DIRECTORY.
package main

import (
	"fmt"
	"log"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/anishathalye/porcupine"
)

const (
	// maxSteps limits the search for one key. It takes the place of a timeout, so that every machine gives the same verdict.
	maxSteps = 20_000_000
	// minCompleted is how many calls of each kind must have a result.
	minCompleted = 100
	// maxPictures limits the visualizations of one model.
	maxPictures = 3
)

type verdict struct {
	result porcupine.CheckResult
	steps  int
	draw   func(path string) error
}

func (m model) check(calls []call) verdict {
	steps := 0
	specification := porcupine.Model{
		Init: func() any { return m.initial },
		Step: func(state, input, _ any) (bool, any) {
			if steps++; steps > maxSteps {
				return false, state
			}
			return m.step(state.(string), input.(call))
		},
		DescribeOperation: func(input, _ any) string {
			c := input.(call)
			return fmt.Sprintf("%s(%s) at %s: %s", c.name, c.argument, c.replica, c.result)
		},
	}
	var operations []porcupine.Operation
	for _, c := range calls {
		operations = append(operations, porcupine.Operation{ClientId: c.client, Input: c, Call: c.callNs, Return: c.returnNs})
	}
	result, info := porcupine.CheckOperationsVerbose(specification, operations, 0)
	if steps > maxSteps {
		result = porcupine.Unknown
	}
	return verdict{result, steps, func(path string) error {
		steps = 0
		return porcupine.VisualizePath(specification, info, path)
	}}
}

// judge returns what it has checked, and what is wrong.
func (m model) judge(keys map[int][]call, directory string) (string, []string) {
	var problems []string
	completed := map[string]int{}
	total, unknowns, mostSteps := 0, 0, 0
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		for _, c := range keys[key] {
			total++
			if c.result == unknown {
				unknowns++
			} else {
				completed[c.name]++
			}
		}
		v := m.check(keys[key])
		if v.steps > mostSteps {
			mostSteps = v.steps
		}
		if v.result == porcupine.Ok {
			continue
		}
		problem := fmt.Sprintf("key %d is %s", key, v.result)
		if len(problems) < maxPictures {
			path := filepath.Join(directory, fmt.Sprintf("history-%s-%d.html", m.name, key))
			if err := v.draw(path); err != nil {
				log.Fatal(err)
			}
			problem += ", see " + path
		}
		problems = append(problems, problem)
	}
	for _, name := range m.calls {
		if completed[name] < minCompleted {
			problems = append(problems, fmt.Sprintf("only %d calls of %s completed", completed[name], name))
		}
	}
	return fmt.Sprintf("%d calls on %d keys, %d of unknown outcome, at most %d steps", total, len(keys), unknowns, mostSteps), problems
}

// withStaleRead returns a copy of a key's calls in which the last suitable read of this name is stale, or nil.
func (m model) withStaleRead(calls []call, name string) []call {
	for r := len(calls) - 1; r >= 0; r-- {
		for w := r - 1; w >= 0 && calls[r].name == name && calls[r].result != unknown; w-- {
			if !calls[w].precedes(calls[r]) {
				continue
			}
			if result := m.stale(calls[w], calls[r], calls); result != "" {
				changed := append([]call{}, calls...)
				changed[r].result = result
				return changed
			}
		}
	}
	return nil
}

// judgeStaleReads spoils each key in turn with one stale read of each kind. Porcupine must reject them all.
func (m model) judgeStaleReads(keys map[int][]call) (string, []string) {
	var problems []string
	rejected := 0
	for _, name := range m.staleReads {
		tried := 0
		for _, key := range slices.Sorted(maps.Keys(keys)) {
			changed := m.withStaleRead(keys[key], name)
			if changed == nil {
				continue
			}
			tried++
			if result := m.check(changed).result; result == porcupine.Illegal {
				rejected++
			} else {
				problems = append(problems, fmt.Sprintf("key %d with a stale %s is %s", key, name, result))
			}
		}
		if tried == 0 {
			problems = append(problems, fmt.Sprintf("no call of %s follows a write", name))
		}
	}
	return fmt.Sprintf("%d rejected", rejected), problems
}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: check HISTORY DIRECTORY")
	}
	file, err := os.Open(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	all, err := readHistory(file)
	if err != nil {
		log.Fatal(err)
	}
	for key, calls := range all["lock"] {
		all["lock"][key] = beforeExpiry(calls)
	}
	status := 0
	report := func(what, details string, problems []string) {
		if problems == nil {
			fmt.Printf("PASS %s: %s\n", what, details)
		} else {
			fmt.Printf("FAIL %s: %s; %q\n", what, details, problems)
			status = 1
		}
	}
	for _, m := range models {
		details, problems := m.judge(all[m.name], os.Args[2])
		report("the "+m.name+" history is linearizable", details, problems)
		details, problems = m.judgeStaleReads(all[m.name])
		report("a stale read in the "+m.name+" history is found", details, problems)
	}
	os.Exit(status)
}
