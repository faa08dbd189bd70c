package pools

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func (r *rig) noteConsent(_ msg.Partition, o *msg.TaskOutcome) {
	if o.Once != 0 {
		r.note("%s", map[msg.Once]string{msg.OnceBegun: "ask", msg.OnceReady: "return"}[o.Once])
	}
}

// consent replies to the oldest request for a consent.
func (r *rig) consent() {
	reply := r.durable[0]
	r.durable = r.durable[1:]
	reply(msg.Reply{})
}

func (r *rig) settle()     { r.pass(0) }
func (r *rig) outlast()    { r.pass(2 * lease) }
func (r *rig) drain()      { r.worker.Drain() }
func (r *rig) abort()      { r.worker.Abort() }
func (r *rig) closeGroup() { r.groups[0].Close() }

func TestTaskThatRunsAtMostOnceIsSentOnlyWithAConsent(t *testing.T) {
	type steps []func(*rig)
	refuse := func(r *rig) { r.durable[0](msg.Reply{Err: new(msg.Task).Interrupted()}) }
	interrupt := func(r *rig) { r.groups[0].Interrupt(attemptOf("a", "x").ID()) }
	for name, c := range map[string]struct {
		steps steps
		want  string
	}{
		"it waits for the reply":            {steps{(*rig).outlast, (*rig).consent}, "; 16s start x"},
		"a refusal is the outcome":          {steps{refuse}, "; 0s outcome_unknown x"},
		"its task ends meanwhile":           {steps{interrupt, (*rig).consent}, ""},
		"its group closes meanwhile":        {steps{(*rig).closeGroup, (*rig).consent}, "; 0s return"},
		"the connection breaks meanwhile":   {steps{(*rig).cut, (*rig).consent, (*rig).outlast}, "; 0s return"},
		"the worker is given up meanwhile":  {steps{(*rig).cut, (*rig).outlast, (*rig).consent}, "; 12s return"},
		"an old reply does not count":       {steps{(*rig).cut, (*rig).connect, (*rig).consent}, "; 0s return; 0s ask"},
		"the worker returns it":             {steps{(*rig).drain, (*rig).consent}, "; 0s return"},
		"a report shows that it never came": {steps{(*rig).consent, (*rig).cut, (*rig).connect, (*rig).consent}, "; 0s return; 0s ask; 0s start x"},
		"no report shows that":              {steps{(*rig).consent, (*rig).cut, (*rig).outlast}, "; 12s outcome_unknown x"},
		"a planned stop interrupts it": {
			steps{(*rig).consent, (*rig).settle, (*rig).drain, (*rig).abort, (*rig).finish}, "; 0s start x; 0s interrupt x; 0s outcome_unknown x",
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(1, 1)
			run := attemptOf("a", "x")
			run.Task.SetAtMostOnce()
			r.submit(0, run)
			for _, step := range c.steps {
				step(r)
			}
			r.settle()
			r.expect(t, "0s ask"+c.want)
		})
	}
}

func TestStoppingOwnerAwaitsBegunTasksAndBeginsNoOthers(t *testing.T) {
	r := newRig(1, 1)
	for _, key := range []string{"x", "y"} {
		run := attemptOf("a", key)
		run.Task.SetAtMostOnce()
		r.submit(0, run)
	}
	r.table.BeginStop()
	r.consent()
	r.settle()
	during := r.table.Unrepeatable()
	r.finish()
	if after := r.table.Unrepeatable(); during != 1 || after != 0 {
		t.Errorf("got %d unrepeatable attempts and then %d, want 1 and 0", during, after)
	}
	r.expect(t, "0s ask; 0s start x")
}

func TestStopAwaitsABegunTaskThatItInheritsLater(t *testing.T) {
	r := newRig(1, 1)
	r.table.BeginStop()
	run := attemptOf("a", "x")
	run.Task.Once = msg.OnceBegun
	run.Inherited = true
	r.submit(0, run, attemptOf("a", "plain"))
	if got := r.table.Unrepeatable(); got != 1 {
		t.Errorf("a stop awaits %d attempts, want 1", got)
	}
}

func TestBegunTaskThatNoWorkerReportsHasAnUnknownOutcome(t *testing.T) {
	r := newRig(1, 1)
	run := attemptOf("a", "x")
	run.Task.Once = msg.OnceBegun
	run.Inherited = true
	r.submit(0, run)
	r.table.BeginStop()
	if got := r.table.Unrepeatable(); got != 1 {
		t.Errorf("a stop awaits %d attempts, want the one that a worker may still report", got)
	}
	r.outlast()
	r.expect(t, "12s outcome_unknown x")
}
