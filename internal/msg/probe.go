package msg

import "strings"

// This file defines the nouns of the search for deadlocks. The partitions of a node send
// them to each other. They are not stored and may be lost, because searches are repeated.

// Party is a possible part of a deadlock: a run of a workflow, an input in the queue of an
// instance, a line of a queue, a permit, an attempt of an activity, or a request of its function.
// It has one of Run, Input, Line, Permit, Attempt and Call.
type Party struct {
	Ref    Ref          // the workflow, the instance with the input, or the queue
	Run    Index        // of the workflow
	Input  InvocationID // of the input
	Line   Line         // of the queue
	Permit Index        // Run in the name of the ticket

	Attempt uint32   // its number
	Task    TaskName // of the attempt; for the permit of an attempt, the name of the ticket
	Call    string   // CallOfRun, CallOfRequest, or the idempotency key of a call of an entity
}

// CallOfRun is the Call of a request that waits for the end of a run.
const CallOfRun = "run"

// CallOfRequest returns the Call of a request that waits for the reply of a run. No name of a handler has a slash.
func CallOfRequest(handler, idempotencyKey string) string { return handler + "/" + idempotencyKey }

// TaskID returns the task of an attempt.
func (p *Party) TaskID() TaskID { return TaskID{p.Ref, p.Task} }

// Party returns the party of the attempt.
func (r *TaskRun) Party() Party {
	return Party{Ref: r.Target, Task: r.Task.Name(), Attempt: r.Task.Attempt}
}

// Calls has the requests for which the function of an attempt waits. It is empty if one of them may end by itself.
type Calls []Party

// AwaitsOne reports whether a party continues when one of the parties in its wait has ended.
// Otherwise it waits for all of them.
func (p *Party) AwaitsOne() bool { return p.Run > 0 || p.Line != "" || p.Attempt > 0 }

// Line names the tickets that wait for one concurrency of a queue: that of a key, or LineTotal.
type Line string

// LineTotal waits for the total concurrency.
const LineTotal Line = "t"

// LineOf returns the line of a key.
func LineOf(key string) Line { return Line("k" + key) }

// OfCallees returns the line of the tickets with PriorityCallee, which wait for fewer permits: see Note.Second.
func (l Line) OfCallees() Line { return "c" + l }

// CutCallees is the inverse of OfCallees. It returns any other line as it is, and false.
func (l Line) CutCallees() (Line, bool) {
	rest, found := strings.CutPrefix(string(l), "c")
	return Line(rest), found
}

// Key returns the key of a line, and false for LineTotal.
func (l Line) Key() (string, bool) { return strings.CutPrefix(string(l), "k") }

// Wait lists the parties for which a party waits.
type Wait struct {
	Party    Party
	For      []Party // empty if the party can continue
	Began    Time    // start of a run
	Stamp    uint64  // differs between the waits of a party
	Sent     bool    // it must not be refused: it is a line, or an input without a caller
	Event    bool    // of an input: it is an event, which can release its instances and start again
	Finishes bool    // of a run: it waits for work that it has sent, and that wait can fail
	Recalls  bool    // of a run: its line recalls offered permits for it
	Offered  bool    // of a permit: see QueueOffer
	Lender   Party   // of a child: its parent, whose wait for it fails only if no other wait can
}

// Search collects waits, from partition to partition.
type Search struct {
	Waits   []Wait        // the first is that of the party that started the search
	Places  map[Party]int // index in Waits; -1 if missing
	Missing []Party       // parties whose waits are missing
	Found   []Wait        // a deadlock
	Checked int           // number of waits in Found that have not changed
}

// Probe is a message of a search. It has one of the following parts.
type Probe struct {
	To     Partition
	Search *Search      // continues at To
	Waiter ReplyTo      // a step of a run at To that waits for At
	Event  InvocationID // an event that is prepared at To and waits at At
	Victim Party        // a run that waits for At, or an attempt, which is refused to end the deadlock
	At     Party        // alone: an event at To that releases its instances, or a line of a queue at To that begins searches
	Finish bool         // with Victim: To has the victim, whose wait fails there if it is for sent work
	Stamp  uint64       // with Finish: of that wait
	Asks   uint16       // with Waiter: To has At.Ref, which reports the place; the number of tail calls to follow, plus 1

	// A probe with Runner leaves the engine, but not the node. The runner of that attempt adds its wait to Search,
	// or ends its requests with Err.
	Runner Party
	Err    *Error
	Holds  bool // with a Victim that is an attempt: the deadlock needs its permit or slot
}

// QueueBlockers is the read of a queue for searches. Its input is a Blockers without parties, and so is its output
// with them. Services have it too: an object for the line of an invocation's id, and an invocation for its own wait.
const QueueBlockers = "blockers"

// Blockers lists the parties for which tickets wait. With a Line these are all parties for which that line waits, or
// none if it may continue. Without one they are permits of runs: one or more for each line that is full.
type Blockers struct {
	Line    Line
	Parties []Party
	Steps   []StepNumber // of an invocation: it also continues when one of these ends
	Cursor  string       // without a Line: the end of the previous page; in the output, "" on the last page
}

// Payload encodes the blockers.
func (b *Blockers) Payload() Payload {
	body := AppendStringField(AppendStringField(nil, 1, string(b.Line)), 2, b.Cursor)
	for n := range b.Parties {
		p := &b.Parties[n]
		open, mark := OpenMessage(body, 3, 0)
		open = AppendStringField(AppendRefField(open, 1, &p.Ref), 2, string(p.Line))
		open = AppendUvarintField(AppendUvarintField(open, 3, uint64(p.Permit)), 4, uint64(p.Task.Run))
		body = CloseMessage(AppendUvarintField(open, 5, uint64(p.Task.Step)), mark)
	}
	for _, step := range b.Steps {
		body = AppendUvarintField(body, 4, uint64(step))
	}
	return Payload{Body: body}
}

// DecodeBlockers is the inverse of Blockers.Payload. Both run in one process, so no field is unknown.
func DecodeBlockers(body []byte) (b Blockers, err error) {
	d := NewDecoder("Blockers", body)
	for d.Next() {
		switch d.Field() {
		case 1:
			b.Line = Line(d.Text())
		case 2:
			b.Cursor = d.Text()
		case 4:
			b.Steps = append(b.Steps, StepNumber(d.Uvarint()))
		default:
			b.Parties = append(b.Parties, d.party())
		}
	}
	return b, d.Err()
}

func (d *Decoder) party() (p Party) {
	for s := range d.nested("Party") {
		switch s.Field() {
		case 1:
			p.Ref = s.Ref()
		case 2:
			p.Line = Line(s.Text())
		case 3:
			p.Permit = Index(s.Uvarint())
		case 4:
			p.Task.Run = Index(s.Uvarint())
		default:
			p.Task.Step = StepNumber(s.Uvarint())
		}
	}
	return p
}
