package cli

import (
	"cmp"
	"fmt"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file has the lines of workflows, activities, locks and events in records.

// workflowLine is the state of a run after a record.
type workflowLine struct {
	Run         msg.Index      `json:"run,omitempty"`
	Status      string         `json:"status"`
	Paused      bool           `json:"paused,omitempty"`
	Cancelling  bool           `json:"cancelling,omitempty"`
	Tombstone   bool           `json:"tombstone,omitempty"`
	Begin       []deliveryLine `json:"begin,omitempty"`
	Callers     []string       `json:"callers,omitempty"`
	Promises    []string       `json:"promises,omitempty"`
	CodeVersion string         `json:"code_version,omitempty"`
	StartedAt   *string        `json:"started_at,omitempty"`
	EndedAt     *string        `json:"ended_at,omitempty"`
	Progress    *valueLine     `json:"progress,omitempty"`
	Output      *valueLine     `json:"output,omitempty"`
	Error       *errorLine     `json:"error,omitempty"`
	Locks       []lockKeyLine  `json:"locks,omitempty"`
	Chain       []string       `json:"chain,omitempty"`
	Hold        string         `json:"hold,omitempty"`
}

type deliveryLine struct {
	Kind    string         `json:"kind"`
	Step    msg.StepNumber `json:"step,omitempty"`
	Name    string         `json:"name,omitempty"`
	Payload *valueLine     `json:"payload,omitempty"`
	Error   *errorLine     `json:"error,omitempty"`
	Headers []headerLine   `json:"headers,omitempty"`
}

type stepRecordLine struct {
	Kind   string     `json:"kind"`
	Name   string     `json:"name,omitempty"`
	Output *valueLine `json:"output,omitempty"`
	Error  *errorLine `json:"error,omitempty"`
}

// journalLine is an entry of a journal.
type journalLine struct {
	Time       *string          `json:"time,omitempty"`
	Deliveries []deliveryLine   `json:"deliveries,omitempty"`
	Steps      []stepRecordLine `json:"steps,omitempty"`
}

type taskLine struct {
	Task     string     `json:"task"`
	Activity string     `json:"activity"`
	Input    *valueLine `json:"input,omitempty"`
	Attempt  uint32     `json:"attempt,omitempty"`
	Due      *string    `json:"due,omitempty"`
	Deadline *string    `json:"deadline,omitempty"`
	Detail   *valueLine `json:"detail,omitempty"`
	Error    *errorLine `json:"error,omitempty"`
	Silent   bool       `json:"silent,omitempty"`
	Handler  string     `json:"handler,omitempty"`
}

type lockKeyLine struct {
	Kind    string `json:"kind"`
	Key     string `json:"key"`
	Shared  bool   `json:"shared,omitempty"`
	Updates bool   `json:"updates,omitempty"`
}

type lockLine struct {
	Holder   string `json:"holder"`
	Shared   bool   `json:"shared,omitempty"`
	Updates  bool   `json:"updates,omitempty"`
	Released bool   `json:"released,omitempty"`
}

// preparedLine has the changes of an entity by an event that is not committed yet.
type preparedLine struct {
	Event   string         `json:"event"`
	Changes []changeLine   `json:"changes,omitempty"`
	Sends   []messageLine  `json:"sends,omitempty"`
	Remind  []reminderLine `json:"remind,omitempty"`
	Forget  []string       `json:"forget,omitempty"`
	Tasks   []taskLine     `json:"tasks,omitempty"`
}

func workflowOf(w *msg.Workflow) *workflowLine {
	if w == nil {
		return nil
	}
	return &workflowLine{
		Run: w.Run, Status: w.Status.String(), Paused: w.Paused, Cancelling: w.Cancelling, Tombstone: w.Tombstone,
		Begin: each(w.Begin, deliveryOf), Callers: each(w.Callers, replyToText),
		Promises:    each(w.Promises, func(n msg.StepNumber) string { return fmt.Sprintf("step %d", n) }),
		CodeVersion: w.CodeVersion, StartedAt: timeOf(w.StartedAt), EndedAt: timeOf(w.EndedAt),
		Progress: valueOf(cmp.Or(w.Progress, new(msg.Payload)).Body), Output: valueOf(w.Output.Body), Error: errorOf(w.Err),
		Locks: each(w.Locks, lockKeyOf), Chain: each(w.Chain, holderText), Hold: holderText(w.Hold),
	}
}

func deliveryOf(d msg.Delivery) deliveryLine {
	headers, _ := msg.EncodeHeaders(d.Headers, d.Marks, d.OnConflict)
	return deliveryLine{d.Kind.String(), d.Step, d.Name, payloadOf(d.Payload), errorOf(d.Err), each(headers, headerOf)}
}

// entryOf returns the journal entry that a change appends, or nil.
func entryOf(c *msg.Change) *journalLine {
	if c.Kind != msg.ChangeAppend || c.Field != msg.JournalField {
		return nil
	}
	entry, err := msg.DecodeEntry(c.Value)
	if err != nil {
		return nil // the change has the entry in base64
	}
	return &journalLine{timeOf(entry.Time), each(entry.Deliveries, deliveryOf), each(entry.Steps, func(s msg.Step) stepRecordLine {
		return stepRecordLine{s.Kind.String(), s.Name, valueOf(s.Output.Body), errorOf(s.Err)}
	})}
}

// taskText returns RUN/STEP.
func taskText(n msg.TaskName) string { return fmt.Sprintf("%d/%d", n.Run, n.Step) }

func taskOf(t msg.Task) taskLine {
	return taskLine{
		Task: taskText(t.Name()), Activity: t.Activity, Input: valueOf(t.Input.Body), Attempt: t.Attempt, Due: timeOf(t.Due),
		Deadline: timeOf(t.Deadline), Detail: valueOf(t.Detail.Body), Error: errorOf(t.Err), Silent: t.Silent, Handler: t.Handler,
	}
}

// replyToText returns PARTITION:INVOCATION or, for a workflow, KIND/KEY RUN/STEP.
func replyToText(to msg.ReplyTo) string {
	switch {
	case to.Workflow():
		return fmt.Sprintf("%s %s", to.Target, taskText(msg.TaskName{Run: to.Run, Step: to.Step}))
	case to.IsZero():
		return ""
	}
	return fmt.Sprintf("%d:%s", to.Origin, to.Invocation)
}

func lockKeyOf(k msg.LockKey) lockKeyLine {
	return lockKeyLine{k.Ref.Kind, k.Ref.Key, k.Shared, k.Updates}
}

// holderText returns KIND/KEY#RUN.
func holderText(h msg.Holder) string {
	if h.IsZero() {
		return ""
	}
	return fmt.Sprintf("%s#%d", h.Workflow, h.Run)
}

func lockOf(c msg.LockChange) lockLine {
	return lockLine{holderText(c.Holder), c.Shared, c.Updates, c.Released}
}

func preparedOf(p *msg.Prepared) *preparedLine {
	if p == nil {
		return nil
	}
	return &preparedLine{
		Event: invocationText(p.Event), Changes: each(p.Changes, changeOf), Sends: each(p.Sends, messageOf),
		Remind: each(p.Remind, reminderOf), Forget: p.Forget, Tasks: each(p.Tasks, taskOf),
	}
}
