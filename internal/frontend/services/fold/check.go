package fold

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// This file keeps bad frames out of the journal. The fold trusts the batches, so these rules are no stored format.

// use is the state of a completion id.
type use uint8

const (
	useFree use = iota
	useTaken
	useRun // of a Run without a proposal
	useAck // of a Run whose result this attempt has proposed with frames.FlagAck
)

// Check decodes the next frame of the service, which is no Error and no AwaitingOn. It returns an error if the frame
// breaks the protocol, has a bad scope, or exceeds a limit of the journal. Such a frame must not be in a batch.
func (c *Cursor) Check(f frames.Frame) (*frames.Command, error) {
	command, err := frames.Decode(f)
	if err == nil {
		err = cmp.Or(c.checkOrder(command), checkContent(command, c.input.Sort), c.checkTenant(command), c.checkSize(f))
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("the service's frame of type %#04x is refused: %w", uint16(f.Type), err)
	case f.Type == frames.TypeProposal && f.Flags&frames.FlagAck != 0:
		c.completions[command.Completion] = useAck
	case f.Type == frames.TypeProposal:
		c.completions[command.Completion] = useTaken
	case f.Type.IsCommand():
		c.note(f, command)
	}
	return command, nil
}

func (c *Cursor) checkOrder(command *frames.Command) error {
	switch t := command.Type; {
	case t == frames.TypeEnd && !c.hasOutput:
		return errors.New("it ends the invocation without an output")
	case t == frames.TypeProposal && c.completions[command.Completion] != useRun:
		return fmt.Errorf("no open run has the completion id %d", command.Completion)
	case t == frames.TypeEnd, t == frames.TypeProposal:
	case t == frames.TypeInput, !t.IsCommand() && t != frames.TypeSuspension:
		return errors.New("the protocol has no such frame from a service")
	case c.hasOutput:
		return errors.New("it follows the output")
	}
	ids := completionsOf(command)
	for i, id := range ids {
		if c.completions[id] != useFree || slices.Contains(ids[:i], id) {
			return fmt.Errorf("it repeats the completion id %d", id)
		}
	}
	return nil
}

func checkContent(c *frames.Command, sort invoke.Sort) error {
	switch {
	case sort == invoke.SortService && c.Type >= frames.TypeGetState && c.Type <= frames.TypeCompletePromise:
		return errors.New("a service without a key has no state and no promises")
	case isWrite(c.Type) && !sort.Enters():
		return errors.New("a shared handler cannot change the state")
	case !isText(c.Headers, c.Name, c.Key, c.IdempotencyKey, c.SignalName), c.Failure != nil && !isText(c.Failure.Metadata, c.Failure.Message):
		return errors.New("it has text that is not UTF-8") // the SDK of a receiver could never decode it
	}
	return nil
}

// checkTenant refuses a scope in a run without a seed, which has begun before msg.FormatFacts.
func (c *Cursor) checkTenant(command *frames.Command) error {
	if err := cmp.Or(invoke.CheckScope(command.Scope), invoke.CheckLimitKey(command.LimitKey)); err != nil {
		return errors.New(err.Message)
	}
	if command.Scope != "" && c.fold.seed.IsZero() {
		return fmt.Errorf("scopes need an invocation that began under format %d or later: invoke the handler anew", msg.FormatFacts)
	}
	return nil
}

func isText(headers []msg.Header, texts ...string) bool {
	return !slices.ContainsFunc(texts, func(s string) bool { return !utf8.ValidString(s) }) &&
		!slices.ContainsFunc(headers, func(h msg.Header) bool { return !isText(nil, h.Name, h.Value) })
}

func (c *Cursor) checkSize(f frames.Frame) error {
	const advice = "divide the work among several invocations"
	switch {
	case len(f.Body) > invoke.FrameBytesMax:
		return fmt.Errorf("it has %d bytes, want at most %d", len(f.Body), invoke.FrameBytesMax)
	case f.Type == frames.TypeOutput, f.Type == frames.TypeEnd, f.Type == frames.TypeSuspension: // they are never replayed
	case c.entries >= invoke.JournalEntriesMax:
		return fmt.Errorf("the journal would exceed %d entries: %s", invoke.JournalEntriesMax, advice)
	case c.bytes+frames.HeaderBytes+len(f.Body) > invoke.JournalBytesMax:
		return fmt.Errorf("the journal would exceed %d bytes: %s", invoke.JournalBytesMax, advice)
	}
	return nil
}

// completionsOf returns the completion ids that a command takes.
func completionsOf(c *frames.Command) []uint32 {
	switch t := c.Type; {
	case t == frames.TypeCall:
		return []uint32{c.IDCompletion, c.Completion}
	case t == frames.TypeSend:
		return []uint32{c.IDCompletion}
	case isLazyRead(t), isPromise(t), t == frames.TypeSleep, t == frames.TypeRun, t == frames.TypeAttach, t == frames.TypeGetOutput:
		return []uint32{c.Completion}
	}
	return nil
}

// note keeps the facts of a command that later checks need.
func (c *Cursor) note(f frames.Frame, command *frames.Command) {
	c.count(f)
	c.hasOutput = f.Type == frames.TypeOutput
	for _, id := range completionsOf(command) {
		put(&c.completions, id, useTaken)
	}
	if f.Type == frames.TypeRun {
		c.completions[command.Completion] = useRun
	}
}

func (c *Cursor) count(f frames.Frame) {
	c.entries++
	c.bytes += frames.HeaderBytes + len(f.Body)
}
