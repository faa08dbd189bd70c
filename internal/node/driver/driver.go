package driver

import (
	"context"
	"runtime"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/pace"
	"github.com/holdfast-io/holdfast/internal/node/share"
)

// Config configures a Driver.
type Config struct {
	Partitions int
	Loops      []*partition.Loop
	Buffer     *Buffer
	Log        host.Log
	Now        func() msg.Time
	Stretch    func(time.Duration) time.Duration   // see share.Clock.Stretch; nil: Now runs at full speed
	First      []*partition.Output                 // by loop: its output of before the first turn
	Take       func(loop int, o *partition.Output) // carries out an output, except for Routed and Answers
	Failed     func(error)                         // called once, when the log has failed, before requests get the error
	Busy       *Busy                               // gets the time of the turns; may be nil
	Gate       *pace.Gate                          // learns which loops are behind, and of each write; may be nil
}

// Driver runs loops and a committer until it is stopped.
type Driver struct {
	config Config
	desks  []*share.Desk[partition.Input] // by loop
	owner  []int                          // loop by partition
	behind []bool                         // by loop, during its turns: it has more commands than a turn takes

	running context.Context // until Stop
	stop    context.CancelFunc
	ended   sync.WaitGroup
	failing sync.Once
}

const (
	turnBudget = 256                    // commands of one turn
	spinBelow  = 100 * time.Microsecond // timers are less precise than this
)

// New returns a driver. It accepts commands before Start.
func New(c Config) *Driver {
	d := &Driver{config: c, owner: make([]int, c.Partitions), behind: make([]bool, len(c.Loops))}
	d.running, d.stop = context.WithCancel(context.Background())
	for i, l := range c.Loops {
		turn := func() (bool, time.Duration) { return d.turn(i) }
		if c.Busy != nil {
			turn = func() (bool, time.Duration) {
				defer c.Busy.End(c.Busy.Begin())
				return d.turn(i)
			}
		}
		d.desks = append(d.desks, share.NewDesk[partition.Input](c.Now, turn))
		for p := range d.owner {
			if l.Owns(msg.Partition(p)) {
				d.owner[p] = i
			}
		}
	}
	return d
}

// Start starts the goroutines.
func (d *Driver) Start() {
	if j := d.config.Buffer.joint; j != nil {
		j.add(d)
	} else {
		d.ended.Add(1)
		go d.runCommitter()
	}
	d.ended.Add(len(d.config.Loops))
	for i := range d.config.Loops {
		go d.runLoop(i)
	}
}

// Stop ends the goroutines and waits for them, and for turns on the goroutines of
// others. Records that are not durable are lost, but a Joint first tries to write them.
func (d *Driver) Stop() {
	d.stop()
	d.ended.Wait()
	for i, desk := range d.desks {
		desk.Exclude(func() { d.setBehind(i, false) }) // waits for the turn of another goroutine
	}
	if j := d.config.Buffer.joint; j != nil {
		j.remove(d)
	}
}

func (d *Driver) stopped() bool { return d.running.Err() != nil }

// Command sends a command to the loop of its partition.
func (d *Driver) Command(p msg.Partition, c msg.Command) { d.send(p, &c, 0) }

// send puts a command into the mailbox of its loop.
func (d *Driver) send(p msg.Partition, c *msg.Command, cause msg.Position) {
	d.desks[d.owner[p]].Fill(func(in *partition.Input) {
		in.Kind, in.Partition, in.Cause = partition.InputCommand, p, cause
		in.Command = *c
	})
}

// Drive is Command for a goroutine that would sleep otherwise. It runs an idle
// loop itself, whose own goroutine sleeps on.
func (d *Driver) Drive(p msg.Partition, c msg.Command) {
	d.desks[d.owner[p]].Drive(&partition.Input{Kind: partition.InputCommand, Partition: p, Command: c})
}

// Read is Command for a read of an entity. If the loop is idle, the caller makes the turn
// itself, and calls start with it in place of Config.Take. It does no other work of the loop.
func (d *Driver) Read(p msg.Partition, c *msg.Command, start func(*msg.Turn)) {
	var t *msg.Turn
	d.desks[d.owner[p]].IfIdle(func() {
		if d.stopped() {
			return
		}
		if t = d.config.Loops[d.owner[p]].Read(p, c, d.config.Now()); t != nil {
			start(t)
		}
	})
	if t == nil {
		d.send(p, c, 0)
	}
}

// Exclude calls do while no loop has a turn.
func (d *Driver) Exclude(do func()) {
	for _, desk := range d.desks {
		inner := do
		do = func() { desk.Exclude(inner) }
	}
	do()
}

// Tell sends an input to a loop.
func (d *Driver) Tell(loop int, in partition.Input) { d.desks[loop].Put(&in) }

// TellAll sends an input to all loops.
func (d *Driver) TellAll(in partition.Input) {
	for i := range d.desks {
		d.Tell(i, in)
	}
}

func (d *Driver) runLoop(i int) {
	defer d.ended.Done()
	desk, timer := d.desks[i], time.NewTimer(time.Hour)
	for !d.stopped() {
		if ready, wait := desk.Turn(); !ready {
			desk.Wait(d.running.Done(), timer, wait)
			desk.Gather()
		}
	}
}

// turn gives a loop its inputs, and runs a turn if the loop is ready then. It
// returns the loop's Ready for the next turn.
func (d *Driver) turn(i int) (ready bool, wait time.Duration) {
	l := d.config.Loops[i]
	if d.stopped() {
		return false, 0
	}
	if first := d.config.First[i]; first != nil { // Drive may come before the loop's own goroutine
		d.config.First[i] = nil
		d.carryOut(i, first)
	}
	now := d.desks[i].Collect(func(in *partition.Input) {
		if in.Kind == partition.InputCommand {
			l.PushCommand(in.Partition, &in.Command, in.Cause)
		} else {
			l.Push(*in)
		}
	})
	if ready, wait = l.Ready(now); ready {
		d.carryOut(i, l.Turn(now, turnBudget))
		ready, wait = l.Ready(now)
		d.setBehind(i, l.Commands() > turnBudget)
	}
	return ready, wait
}

func (d *Driver) setBehind(loop int, behind bool) {
	if d.behind[loop] != behind {
		d.behind[loop] = behind
		d.config.Gate.NoteBehind(behind)
	}
}

func (d *Driver) carryOut(i int, out *partition.Output) {
	if out.Appended {
		d.config.Buffer.notify()
	}
	for n := range out.Routed {
		r := &out.Routed[n]
		d.send(r.Partition, &r.Command, r.Cause)
	}
	d.desks[i].Expect(len(out.Answers) + len(out.Tasks))
	d.config.Take(i, out)
	for n := range out.Answers {
		a := &out.Answers[n]
		a.Waiter.Answer(a.Reply)
	}
}

func (d *Driver) runCommitter() {
	defer d.ended.Done()
	timer := time.NewTimer(time.Hour)
	for !d.stopped() {
		var next partition.Work
		d.config.Buffer.With(func(c *partition.Committer) { next = c.Next(d.config.Now()) })
		if next.Wait > 0 && d.config.Stretch != nil { // or half of each wait would be left, and the last ones would spin
			next.Wait = d.config.Stretch(next.Wait)
		}
		switch {
		case next.Frame != nil || next.Seal:
			var err error
			d.config.Gate.Write(func() { err = Write(d.config.Buffer, d.config.Log, d.config.Now, next, d.durable) })
			if err != nil {
				d.Fail(err)
				return
			}
		case next.Wait > 0 && next.Wait < spinBelow:
			runtime.Gosched()
		default:
			d.config.Buffer.Wait(d.running.Done(), timer, next.Wait)
		}
	}
}

// Fail stops all loops after the log or the store has failed. Later calls do nothing.
func (d *Driver) Fail(err error) {
	d.failing.Do(func() {
		d.config.Failed(err)
		d.TellAll(partition.Input{Kind: partition.InputPoisoned, Err: err})
	})
}

func (d *Driver) durable(position msg.Position) {
	d.TellAll(partition.Input{Kind: partition.InputDurable, Position: position})
}

// Write writes a frame to the log, or seals the last one. It calls durable with
// the position of the frame's last record before it computes the hash, which only
// the next frame needs.
func Write(b *Buffer, l host.Log, now func() msg.Time, w partition.Work, durable func(msg.Position)) error {
	begun := time.Now()
	if w.Seal {
		b.With(func(c *partition.Committer) { c.Sealed(); b.writing = begun })
		defer b.With(func(*partition.Committer) { b.writing = time.Time{} })
		return l.Seal()
	}
	b.With(func(*partition.Committer) { b.writing = begun })
	if err := l.Append(w.Frame); err != nil {
		return err
	}
	took := time.Since(begun)
	durable(w.Frame.First + msg.Position(w.Frame.Count) - 1)
	hash := host.AppendedHash(l, w.Frame)
	b.With(func(c *partition.Committer) { c.Written(now(), took, hash); b.writing = time.Time{} })
	return nil
}
