package cli

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/excerpt"
	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/recovery/replay"
)

const replayHelp = `  where                      print the position and its record
  step [N]  back [N]         go N records forward or back (default 1)
  goto POSITION              go to a position
  frame N                    go to the end of a frame
  time TIME                  go to the last record until a time, such as 2026-11-26T12:00:00Z
  find KIND KEY              go to the next record that changes an entity or sends to it
  previous KIND KEY          go to the previous such record
  show KIND KEY              print an entity, or a workflow with its journal
  list [KIND]                list the entities and workflows
  messages                   list the messages that are not processed yet
  help, quit
`

func (c *commands) logReplay(dir *string) *cobra.Command {
	var list []string
	cmd := &cobra.Command{
		Use:   "replay",
		Short: "Print the state at any position of the log",
		Long: "Print the state at any position of the log in a data directory. The command works on\n" +
			"a temporary copy, so a server may use the directory. It starts at the end of the log\n" +
			"and reads commands from --do or, one on each line, from standard input:\n\n" + replayHelp +
			"\nThe log has no records that checkpoints have replaced. The command runs no code of\n" +
			"the application.",
		Example: "  holdfast log replay --data data --do 'time 2026-11-26T12:00:00Z' --do 'show account ann'",
		Args:    positional(0),
		RunE:    func(*cobra.Command, []string) error { return c.replay(*dir, list) },
	}
	cmd.Flags().StringArrayVar(&list, "do", nil, "run this `command`; may be repeated")
	return cmd
}

// replay runs the commands in the list or, if it is empty, from standard input. An error
// ends only the commands of a list.
func (c *commands) replay(dir string, list []string) (err error) {
	keys, err := keyring.Read(c.keyFile)
	if err != nil {
		return err
	}
	r, err := replay.Open(dir, keys)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	p := player{c, r}
	for _, line := range list {
		if quit, err := p.do(line); quit || err != nil {
			return err
		}
	}
	if len(list) > 0 {
		return nil
	}
	if err := p.where(); err != nil {
		return err
	}
	for lines := bufio.NewScanner(c.process.Stdin); lines.Scan(); {
		quit, err := p.do(lines.Text())
		if quit {
			return err
		}
		if err != nil {
			fmt.Fprintln(c.process.Stderr, excerpt.Of(err.Error()))
		}
	}
	return nil
}

// player runs commands at a replay.
type player struct {
	*commands
	*replay.Replay
}

// replayCommands are the commands by their first word.
var replayCommands = map[string]struct {
	least, most int
	do          func(p player, words []string) error
}{
	"where": {0, 0, func(p player, _ []string) error { return p.where() }},
	"step":  {0, 1, func(p player, words []string) error { return p.by(1, words) }},
	"back":  {0, 1, func(p player, words []string) error { return p.by(-1, words) }},
	"goto": {1, 1, func(p player, words []string) error {
		return p.to(words[0], func(n uint64) error { return p.Seek(msg.Position(n)) })
	}},
	"frame": {1, 1, func(p player, words []string) error {
		return p.to(words[0], func(n uint64) error { return p.SeekFrame(msg.FrameNumber(n)) })
	}},
	"time":     {1, 1, func(p player, words []string) error { return p.toTime(words[0]) }},
	"find":     {2, 2, func(p player, words []string) error { return p.find(true, words) }},
	"previous": {2, 2, func(p player, words []string) error { return p.find(false, words) }},
	"show":     {2, 2, func(p player, words []string) error { return p.show(msg.Ref{Kind: words[0], Key: words[1]}) }},
	"list":     {0, 1, func(p player, words []string) error { return p.list(words) }},
	"messages": {0, 0, func(p player, _ []string) error { return p.messages() }},
	"help":     {0, 0, func(p player, _ []string) error { return p.print([]byte(replayHelp)) }},
}

func (p player) do(line string) (quit bool, err error) {
	words := strings.Fields(line)
	if len(words) == 0 {
		return false, nil
	}
	if words[0] == "quit" || words[0] == "exit" {
		return true, nil
	}
	command, known := replayCommands[words[0]]
	if count := len(words) - 1; !known || count < command.least || count > command.most {
		return false, usagef("%q is not a command of a replay:\n%s", line, replayHelp)
	}
	return false, command.do(p, words[1:])
}

// where prints the position of the replay and its record.
func (p player) where() error {
	first, last := p.Range()
	if !p.json {
		line := fmt.Sprintf("position %d of %d to %d", p.Position(), first, last)
		if record, ok := p.Record(); ok {
			line += fmt.Sprintf(", frame %d, %s", record.Frame, record.Time.Std().Format(time.RFC3339Nano))
		}
		if err := p.print([]byte(line)); err != nil {
			return err
		}
	}
	record, ok := p.Record()
	if !ok {
		return nil
	}
	text, err := json.Marshal(lineOf(&host.Frame{Number: record.Frame}, record.Position, record.Record))
	if err != nil {
		return err
	}
	return p.print(text)
}

func (p player) by(sign int, words []string) error {
	count := 1
	if len(words) > 0 {
		n, err := strconv.Atoi(words[0])
		if err != nil || n < 0 {
			return usagef("%q is not a number of records", words[0])
		}
		count = n
	}
	if err := p.Step(sign * count); err != nil {
		return err
	}
	return p.where()
}

func (p player) to(word string, stand func(uint64) error) error {
	n, err := strconv.ParseUint(word, 10, 64)
	if err != nil {
		return usagef("%q is not a number", word)
	}
	if err := stand(n); err != nil {
		return err
	}
	return p.where()
}

func (p player) toTime(word string) error {
	t, err := spelling.Time(word, time.Now(), spelling.Past)
	if err != nil {
		return usagef("%q is not a time such as 2026-11-26T12:00:00Z", word)
	}
	if err := p.SeekTime(msg.TimeOf(t)); err != nil {
		return err
	}
	return p.where()
}

func (p player) find(forwards bool, words []string) error {
	ref := msg.Ref{Kind: words[0], Key: words[1]}
	found, err := p.Find(forwards, func(r *replay.Record) bool { return r.Touches(ref) })
	switch {
	case err != nil:
		return err
	case !found:
		return fmt.Errorf("no record %s position %d is about %s", map[bool]string{true: "after", false: "before"}[forwards], p.Position(), ref)
	}
	return p.where()
}

// show prints the state of an entity or workflow as the server's answer would have it.
func (p player) show(ref msg.Ref) error {
	reply, err := p.Look(ref)
	if err != nil {
		return err
	}
	if !reply.Found {
		return fmt.Errorf("%s does not exist at position %d", ref, p.Position())
	}
	request := &msg.Request{Operation: msg.OperationInspect, Target: ref}
	if reply.Workflow != nil {
		request.Operation = msg.OperationHistory
	} else if reply.State != nil {
		reply.State = new(*reply.State)
		reply.State.Root = translate.Redact(ref, reply.State.Root)
	}
	answered, failure := translate.Answer(request, &reply, translate.Details{})
	if failure != nil {
		return failure
	}
	if p.json {
		return p.print(answered.Body)
	}
	return p.print(indented(answered.Body))
}

func (p player) list(words []string) error {
	return p.Entities(func(ref msg.Ref) error {
		if len(words) > 0 && ref.Kind != words[0] {
			return nil
		}
		line := []byte(ref.Kind + " " + ref.Key)
		if p.json {
			line, _ = json.Marshal(refLine{ref.Kind, ref.Key}) // strings always encode
		}
		return p.print(line)
	})
}

// pendingLine is a message that is not processed yet. It waits at its target, or is on its
// way there.
type pendingLine struct {
	Waits bool `json:"waits"`
	messageLine
}

func (p player) messages() (err error) {
	failed := p.Messages(func(m *msg.Message, waits bool) {
		err = errors.Join(err, p.printValue(pendingLine{waits, messageOf(m)}))
	})
	return errors.Join(err, failed)
}
