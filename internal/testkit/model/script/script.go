// Package script defines the cases of the reference model, generates them and shrinks them.
//
// A case is one tree. Its root has the options, the root's children are the actions of clients and
// operators, and their children are the statements of handlers. As text, each node is one line:
//
//	entities ttl=8000
//	  submit to=box/a
//	    put key=x n=5
//	  crash down=1000
//
// Times are milliseconds. Package exact describes the nodes of entities, package history those of
// workflows, and package runs those of its own families.
//
// Invariants:
//
//  1. A case stays a correct program without any of its nodes, and without any optional argument.
//  2. A seed and a list of excluded features determine a generated case.
//  3. The package imports nothing of Holdfast.
package script

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The families of cases. Each is the operation of a root.
const (
	Entities  = "entities"
	Workflows = "workflows"
)

// indent is the text of one level of the tree.
const indent = "  "

// Node is an action or a statement.
type Node struct {
	Op   string
	Args []string // each is a flag or name=value
	Body []*Node
	Line int // identifies the node in its case; Number sets it
}

// New returns a node without a body.
func New(op string, args ...string) *Node { return &Node{Op: op, Args: args} }

func (n *Node) lookUp(name string) (value string, ok bool) {
	for _, arg := range n.Args {
		if before, after, _ := strings.Cut(arg, "="); before == name {
			return after, true
		}
	}
	return "", false
}

// Has reports whether the node has an argument.
func (n *Node) Has(name string) bool {
	_, ok := n.lookUp(name)
	return ok
}

// Word returns the value of an argument, or "".
func (n *Node) Word(name string) string {
	value, _ := n.lookUp(name)
	return value
}

// List returns the values between the commas of an argument.
func (n *Node) List(name string) []string {
	return strings.FieldsFunc(n.Word(name), func(r rune) bool { return r == ',' })
}

// Int returns the value of an argument, or 0 if it is no number.
func (n *Node) Int(name string) int {
	number, err := strconv.Atoi(n.Word(name))
	if err != nil {
		return 0
	}
	return number
}

// Time returns the value of an argument as a duration.
func (n *Node) Time(name string) time.Duration { return time.Duration(n.Int(name)) * time.Millisecond }

// All returns the node and its descendants, in the order of their lines.
func (n *Node) All() []*Node {
	all := []*Node{n}
	for _, child := range n.Body {
		all = append(all, child.All()...)
	}
	return all
}

// Contains reports whether the node or a descendant has one of the operations.
func (n *Node) Contains(ops ...string) bool {
	return slices.Contains(ops, n.Op) || slices.ContainsFunc(n.Body, func(child *Node) bool { return child.Contains(ops...) })
}

// Number sets the lines of a case, and returns its nodes by line. The first line is 1.
func (n *Node) Number() []*Node {
	lines := append([]*Node{nil}, n.All()...)
	for line := 1; line < len(lines); line++ {
		lines[line].Line = line
	}
	return lines
}

// Features returns the operations and the names of the optional arguments in a case, sorted.
func (n *Node) Features() (features []string) {
	for _, node := range n.All() {
		features = append(features, node.Op)
		for _, arg := range node.Args {
			if name, _, _ := strings.Cut(arg, "="); isOptional(arg) {
				features = append(features, name)
			}
		}
	}
	slices.Sort(features)
	return slices.Compact(features)
}

// Head returns the text of the node without its body.
func (n *Node) Head() string { return strings.Join(append([]string{n.Op}, n.Args...), " ") }

// String returns the text that Parse reads.
func (n *Node) String() string {
	var text strings.Builder
	n.write(&text, 0)
	return text.String()
}

func (n *Node) write(text *strings.Builder, depth int) {
	text.WriteString(strings.Repeat(indent, depth) + n.Head() + "\n")
	for _, child := range n.Body {
		child.write(text, depth+1)
	}
}

// Parse reads a case. It skips empty lines and those that begin with #.
func Parse(text string) (*Node, error) {
	top := &Node{}
	path := []*Node{top}
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			continue
		}
		depth := strings.Index(line, words[0]) / len(indent)
		if depth >= len(path) {
			return nil, fmt.Errorf("line %q is indented too far", strings.TrimSpace(line))
		}
		node := New(words[0], words[1:]...)
		path[depth].Body = append(path[depth].Body, node)
		path = append(path[:depth+1], node)
	}
	if len(top.Body) != 1 {
		return nil, errors.New("a script needs exactly one line without indentation")
	}
	return top.Body[0], nil
}

// Failure is a broken promise that a case has shown.
type Failure struct {
	Law    string // the same for failures of one sort
	Detail string
}
