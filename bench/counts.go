package bench

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// counts has the instructions of each function without its callees, or of each package.
type counts map[string]int64

// share is the part of an operation's instructions that one function or package has.
type share struct {
	Name         string `json:"name"`
	Instructions int64  `json:"instructions"`
}

// parseCounts reads a file of cachegrind. A line "fn=NAME" precedes the lines "NUMBER COUNT" of a function.
func parseCounts(text string) (counts, error) {
	c, function := counts{}, ""
	for line := range strings.Lines(text) {
		switch {
		case strings.HasPrefix(line, "fn="):
			function = functionName(strings.TrimSpace(line[len("fn="):]))
		case strings.HasPrefix(line, "summary:"):
			return c, nil
		case '0' <= line[0] && line[0] <= '9':
			_, count, _ := strings.Cut(strings.TrimSpace(line), " ")
			n, err := strconv.ParseInt(count, 10, 64)
			if err != nil {
				return nil, fmt.Errorf("valgrind wrote the line %q, want one count: %w", line, err)
			}
			c[function] += n
		}
	}
	return nil, errors.New("the counts of valgrind are incomplete: check that the disk has room")
}

// functionName shortens a symbol by the path of this module and by its type arguments.
func functionName(symbol string) string {
	if first, last := strings.Index(symbol, "["), strings.LastIndex(symbol, "]"); 0 <= first && first < last {
		symbol = symbol[:first] + symbol[last+1:]
	}
	return strings.TrimPrefix(symbol, "github.com/holdfast-io/")
}

// packageOf returns the package of a function. The runtime's assembly has names without one.
func packageOf(function string) string {
	last := strings.LastIndex(function, "/") + 1
	name, _, qualified := strings.Cut(function[last:], ".")
	switch {
	case function == "???": // the binary has no symbols
		return function
	case !qualified, strings.HasPrefix(function, "type:"):
		return "runtime"
	}
	return function[:last] + name
}

func (c counts) subtract(other counts) {
	for name, n := range other {
		c[name] -= n
	}
}

func (c counts) total() (sum int64) {
	for _, n := range c {
		sum += n
	}
	return sum
}

func (c counts) byPackage() counts {
	packages := counts{}
	for function, n := range c {
		packages[packageOf(function)] += n
	}
	return packages
}

// shares lists the names with at least one instruction for each operation, the most expensive first.
func (c counts) shares(operations int64) (list []share) {
	for name, n := range c {
		if n >= operations {
			list = append(list, share{Name: name, Instructions: n / operations})
		}
	}
	slices.SortFunc(list, func(a, b share) int {
		return cmp.Or(cmp.Compare(b.Instructions, a.Instructions), cmp.Compare(a.Name, b.Name))
	})
	return list
}
