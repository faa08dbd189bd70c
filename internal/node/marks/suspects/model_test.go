package suspects

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/marks"
)

// job is an input of the model. After some time it returns or crashes its process.
type job struct {
	name  int
	takes time.Duration
	kills bool
	late  time.Duration // from the start of a process to the request; 0: the input is durable
	task  bool
	lag   time.Duration // of a durable input on a slow machine

	blamed int
	done   bool // returned or given up
	asked  time.Duration
	began  time.Duration // 0: not running
	trial  msg.Trial
}

func (j *job) input() (f msg.Fingerprint) {
	binary.BigEndian.PutUint32(f[:], uint32(j.name+1))
	return f
}

func (j *job) run() Run[*job] {
	return Run[*job]{Input: j.input(), Task: j.task, Pausable: j.task && j.late == 0, Value: j}
}

const attemptsMax = 5

// model is an application whose jobs may crash its processes. It uses Judge and Gate as a node
// does.
type model struct {
	t      *testing.T
	jobs   []*job
	clock  time.Duration
	found  []marks.Found
	waited time.Duration // longest wait of an innocent job with late > 0

	crashPause time.Duration   // 0: none
	crashAges  []time.Duration // of the processes that have crashed

	gate    *Gate[*job]
	coming  []*job
	running []*job
}

func (m *model) now() msg.Time { return 1 + msg.Time(m.clock) }

// run starts processes until all jobs are done, and returns the number of processes.
func (m *model) run(startsMax int) (starts int) {
	for m.clock = 1; starts < startsMax && slices.ContainsFunc(m.jobs, func(j *job) bool { return !j.done }); starts++ {
		began := m.clock
		m.start()
		for m.found = nil; m.step(); {
		}
		if m.found != nil {
			m.crashAges = append(m.crashAges, m.clock-began)
		}
		m.clock += 300 * time.Millisecond
	}
	return starts
}

func (m *model) jobOf(input msg.Fingerprint) *job { return m.jobs[binary.BigEndian.Uint32(input[:])-1] }

// checkVerdicts checks that the culprits were given up, and that all other jobs have returned.
func (m *model) checkVerdicts(seed uint64) {
	for _, j := range m.jobs {
		if givenUp := j.blamed >= attemptsMax; !j.done || givenUp != j.kills {
			m.t.Errorf("seed %d: job %+v has the wrong verdict", seed, *j)
		}
	}
}

// start starts a process, which judges the runs that were in progress in the last one.
func (m *model) start() {
	suspects, blamed := Judge(m.found)
	for _, inputs := range blamed {
		for _, input := range inputs {
			j := m.jobOf(input)
			j.blamed++
			j.done = j.blamed >= attemptsMax
		}
	}
	m.gate, m.coming, m.running = NewGate[*job](m.now(), suspects), nil, nil
	if slices.ContainsFunc(suspects, func(s Suspect) bool { return m.jobOf(s.Input).task }) {
		m.gate.Pause(after(m.now(), m.crashPause))
	}
	for _, j := range m.jobs {
		if !j.done {
			j.asked, j.began = m.clock+j.late+j.lag, 0
			m.coming = append(m.coming, j)
		}
	}
	slices.SortStableFunc(m.coming, func(a, b *job) int { return cmp.Compare(a.asked, b.asked) })
}

// step starts jobs and advances the clock to the next event. It returns false at the end of the
// process.
func (m *model) step() bool {
	for ; len(m.coming) > 0 && m.coming[0].asked <= m.clock; m.coming = m.coming[1:] {
		m.gate.Submit(m.coming[0].run())
	}
	for _, r := range m.gate.Begin(m.now()) {
		j := r.Value
		if j.began > 0 {
			m.t.Fatalf("job %d was started twice", j.name)
		}
		j.began, j.trial = m.clock, r.Trial
		if !j.kills && j.late > 0 {
			m.waited = max(m.waited, m.clock-j.asked)
		}
		m.running = append(m.running, j)
	}
	const never = time.Duration(1 << 62)
	next := never
	if len(m.coming) > 0 {
		next = m.coming[0].asked
	}
	if at := m.gate.Next(); at > 0 {
		next = min(next, time.Duration(at-1))
	}
	for _, j := range m.running {
		next = min(next, j.began+j.takes)
	}
	if next == never {
		if !m.gate.Idle() {
			m.t.Fatal("the gate stays closed")
		}
		return false
	}
	m.clock = max(next, m.clock)
	return m.end()
}

// end ends the jobs whose time is over. It returns false if one of them crashes the process.
func (m *model) end() (alive bool) {
	for _, j := range slices.Clone(m.running) {
		switch {
		case j.began+j.takes > m.clock:
		case j.kills:
			for _, r := range m.running {
				m.found = append(m.found, marks.Found{Input: r.input(), Trial: r.trial, Began: uint32(r.began >> 16)})
			}
			return false
		default:
			j.done, j.blamed = true, 0
			m.gate.Ended(j.input())
			m.running = slices.DeleteFunc(m.running, func(r *job) bool { return r == j })
		}
	}
	return true
}

func many(n int, j job) (jobs []job) {
	for range n {
		jobs = append(jobs, j)
	}
	return jobs
}

// TestCulpritIsFound checks for several applications that the culprit is found within a number of
// processes, that no innocent job is given up, and that no caller waits longer than closedMax.
func TestCulpritIsFound(t *testing.T) {
	kills := func(after, late time.Duration) job { return job{kills: true, takes: after, late: late} }
	short, hours := job{takes: 2 * time.Second}, job{takes: time.Hour, task: true}
	const quick = time.Millisecond
	for name, c := range map[string]struct {
		jobs   [][]job
		starts int
	}{
		"one alone":                                 {[][]job{{kills(quick, 0)}}, 6},
		"one, and five of 2 s":                      {[][]job{many(5, short), {kills(quick, 0)}}, 8},
		"one, and 500 of 2 s":                       {[][]job{many(500, short), {kills(quick, 0)}}, 12},
		"one, and 500 of an hour":                   {[][]job{many(500, hours), {kills(quick, 0)}}, 13},
		"two, and 50 of an hour":                    {[][]job{many(50, hours), many(2, kills(quick, 0))}, 20},
		"one that takes as long as others":          {[][]job{many(5, short), {kills(short.takes, 0)}}, 8},
		"one that takes 3 s, and 8 of an hour":      {[][]job{many(8, hours), {kills(3*time.Second, 0)}}, 13},
		"one that takes 7 s, and 30 of an hour":     {[][]job{many(30, hours), {kills(7*time.Second, 0)}}, 13},
		"one that takes a minute, and 5 of an hour": {[][]job{many(5, hours), {kills(time.Minute, 0)}}, 30},
		"one from outside, and 100 of an hour":      {[][]job{many(100, hours), {kills(quick, time.Second/2)}}, 7},
		"ten from outside, and 20 of an hour":       {[][]job{many(20, hours), spread(10, kills(quick, 5*time.Second))}, 100},
	} {
		jobs := slices.Concat(c.jobs...)
		t.Run(name, func(t *testing.T) { checkSearches(t, jobs, c.starts) })
	}

	// On a slow machine, the neighbours reach the gate after the culprit.
	for _, lag := range []time.Duration{10 * quick, 30 * quick, 100 * quick} {
		for _, takes := range []time.Duration{quick, 100 * quick, 250 * quick, 500 * quick, time.Second, 3 * time.Second} {
			for _, neighbours := range []int{1, 3} {
				jobs := append(many(neighbours, job{takes: time.Hour, task: true, lag: lag}), job{kills: true, takes: takes, lag: quick})
				t.Run(fmt.Sprintf("one that takes %v, and %d that come %v late", takes, neighbours, lag), func(t *testing.T) { checkSearches(t, jobs, 13) })
			}
		}
	}
}

// checkSearches makes the checks of TestCulpritIsFound with and without a crash pause.
func checkSearches(t *testing.T, jobs []job, startsMax int) {
	activities := slices.Clone(jobs)
	for n := range activities {
		activities[n].task = true
	}

	for name, c := range map[string]struct {
		jobs  []job
		pause time.Duration
	}{
		"no pause":                        {jobs, 0},
		"a pause that holds no culprit":   {jobs, chartPause},
		"a pause, and all are activities": {activities, chartPause},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(10) {
				m := newModel(t, seed, slices.Concat(c.jobs, callers()))
				m.crashPause = c.pause
				starts := m.run(startsMax + 1)
				m.checkVerdicts(seed)
				if starts > startsMax || m.waited > closedMax {
					t.Errorf("seed %d: %d processes, want at most %d; a caller waited for %v, want at most %v", seed, starts, startsMax, m.waited, closedMax)
				}
			}
		})
	}
}

// spread returns jobs that arrive at intervals of 100 ms.
func spread(n int, j job) (jobs []job) {
	for n := range n {
		jobs = append(jobs, j)
		jobs[n].late += time.Duration(n) * 100 * time.Millisecond
	}
	return jobs
}

// callers returns short jobs that arrive while the process runs.
func callers() (jobs []job) {
	for n := range 200 {
		jobs = append(jobs, job{takes: 2 * time.Millisecond, late: time.Duration(1+n) * 200 * time.Millisecond})
	}
	return jobs
}

func newModel(t *testing.T, seed uint64, jobs []job) *model {
	random := rand.New(rand.NewPCG(seed, 1))
	random.Shuffle(len(jobs), func(a, b int) { jobs[a], jobs[b] = jobs[b], jobs[a] })
	m := &model{t: t}
	for n := range jobs {
		jobs[n].name = n
		m.jobs = append(m.jobs, &jobs[n])
	}
	return m
}
