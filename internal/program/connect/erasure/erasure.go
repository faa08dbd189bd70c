package erasure

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// keysMax bounds the keys in one request, to about 1 MB.
const keysMax = 1000

// directory is the entity that lists the sources and the sinks.
var directory = msg.Ref{Kind: `\connections`, Key: "all"}

// Send sends a request, and returns its reply.
type Send func(context.Context, *msg.Request) msg.Reply

// Turn is the output of one turn of a source that erases.
type Turn struct {
	Count int  `json:"count"`
	More  bool `json:"more,omitempty"`
	// Ambiguous says that a dead letter stays which the present rule would send to one of the keys, and its own did not.
	Ambiguous bool `json:"ambiguous,omitempty"`
}

// Result is the result of Erase.
type Result struct {
	Records   int
	Ambiguous []string // sources with such a Turn
}

// Topic returns the kind under which Erase takes the subjects of a topic.
func Topic(name string) string { return "topic/" + name }

// KindOf returns the kind of the keys to which a source sends, for the To of its rule.
func KindOf(to string) string {
	sort, rest, _ := strings.Cut(to, "/")
	if sort == "topic" {
		return to
	}
	if invoke.IsAddress(to) {
		return invoke.ObjectKind
	}
	kind, _, _ := strings.Cut(rest, "/")
	return kind
}

// ask sends a request to a handler of package connect, and decodes its output.
func (send Send) ask(ctx context.Context, operation msg.Operation, to msg.Ref, handler string, input map[string]any, output any) *msg.Error {
	body, _ := json.Marshal(input) // texts have a JSON form
	reply := send(ctx, &msg.Request{Operation: operation, Hidden: true, Target: to, Handler: handler, Payload: msg.Payload{Body: body}})
	if reply.Err != nil {
		return reply.Err
	}
	if err := json.Unmarshal(reply.Payload.Body, output); err != nil {
		return msg.Errorf(msg.CodeUnavailable, "decode the answer of %s: %v; deploy one version to all nodes", to, err)
	}
	return nil
}

// Erase erases the records of all sources that are addressed to some keys. Those are by kind, and sorted.
// Ended has the records whose inputs the erasure has ended. They count also if their sources have closed them by now.
func Erase(ctx context.Context, send Send, keys map[string][]string, ended ...msg.Receipt) (result Result, _ *msg.Error) {
	var sources map[string]string
	if err := send.ask(ctx, msg.OperationPeek, directory, "list", map[string]any{"map": "sources"}, &sources); err != nil {
		return result, err
	}
	for _, name := range slices.Sorted(maps.Keys(sources)) {
		s := source{Send: send, ref: msg.Ref{Kind: msg.SourceKind, Key: name}}
		for _, r := range ended {
			if r.Source == name {
				s.counted = append(s.counted, r.Number)
			}
		}
		slices.Sort(s.counted)
		result.Records += len(s.counted)
		if err := s.erase(ctx, keys, &result); err != nil {
			return result, err
		}
	}
	return result, nil
}

// source erases in one source.
type source struct {
	Send
	ref     msg.Ref
	counted []msg.StepNumber // the receipts of the records that the result has already, sorted
}

// shown has the parts of a source that an erasure needs.
type shown struct {
	To          string `json:"to"`
	FormerKinds string `json:"former_kinds"`
	Open        uint64 `json:"open"`
	DeadLetters int    `json:"dead_letters"`
}

func (to source) erase(ctx context.Context, keys map[string][]string, result *Result) *msg.Error {
	var s shown
	switch err := to.ask(ctx, msg.OperationPeek, to.ref, "show", map[string]any{}, &s); {
	case err != nil && err.Code == msg.CodeNotFound: // it was deleted since the list
		return nil
	case err != nil:
		return err
	}
	kinds := append(strings.Fields(s.FormerKinds), KindOf(s.To))
	slices.Sort(kinds)
	for _, kind := range slices.Compact(kinds) {
		// A source that was deleted meanwhile has no records.
		if err := to.eraseKeys(ctx, kind, keys[kind], result); err != nil && err.Code != msg.CodeNotFound {
			return err
		}
	}
	return nil
}

func (to source) eraseKeys(ctx context.Context, kind string, keys []string, result *Result) *msg.Error {
	for chunk := range slices.Chunk(keys, keysMax) {
		for one := (Turn{More: true}); one.More; { // each turn blanks at least one batch
			one = Turn{}
			if err := to.ask(ctx, msg.OperationCall, to.ref, "erase", map[string]any{"kind": kind, "keys": chunk, "counted": to.counted}, &one); err != nil {
				return err
			}
			result.Records += one.Count
			if one.Ambiguous && !slices.Contains(result.Ambiguous, to.ref.Key) {
				result.Ambiguous = append(result.Ambiguous, to.ref.Key)
			}
		}
	}
	return nil
}
