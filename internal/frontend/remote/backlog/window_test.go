package backlog

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Goal: a Window holds commands back only for their own delay. Method: an application with one thread runs in virtual time.

type application struct {
	*Window
	thread       chan struct{}
	acceptRounds int // for which the connection of a question waits
}

func simulate(t *testing.T, test func(*testing.T, *application)) {
	synctest.Test(t, func(t *testing.T) {
		a := &application{thread: make(chan struct{}, 1)}
		a.Window = NewWindow(func(context.Context) {
			for range 1 + a.acceptRounds {
				a.compute(0)
			}
		})
		defer time.Sleep(time.Minute) // the last question ends
		defer a.Close()
		test(t, a)
	})
}

func (a *application) compute(cost time.Duration) {
	a.thread <- struct{}{}
	time.Sleep(cost + 10007*time.Nanosecond) // no two events have the same time, so each run of a test is the same
	<-a.thread
}

// keepCalling runs four clients, whose calls cost between nothing and twice a mean.
func (a *application) keepCalling(mean time.Duration) (stop func()) {
	var stopped atomic.Bool
	var clients sync.WaitGroup
	for seed := range uint64(4) {
		clients.Go(func() {
			for random := rand.New(rand.NewPCG(seed, 0)); !stopped.Load(); {
				sent := time.Now()
				a.compute(time.Duration(random.Int64N(int64(2 * mean))))
				a.NoteCall(sent)
			}
		})
		synctest.Wait()
	}
	return func() {
		stopped.Store(true)
		clients.Wait()
	}
}

// run returns the longest wait for the thread. Each step of a command waits again, as after an activation or a write.
func (a *application) run(id int, steps ...time.Duration) (longest time.Duration) {
	defer a.Enter().Leave()
	for _, cost := range steps {
		time.Sleep(time.Millisecond + time.Duration(id))
		arrived := time.Now()
		a.compute(cost)
		longest = max(longest, time.Since(arrived)-cost)
	}
	return longest
}

// workOff runs a backlog, and returns the results of run in the order of the commands.
func (a *application) workOff(commands int, steps ...time.Duration) []time.Duration {
	waits := make([]time.Duration, commands)
	var all sync.WaitGroup
	for i := range waits {
		all.Go(func() { waits[i] = a.run(i, steps...) })
		time.Sleep(time.Microsecond)
	}
	all.Wait()
	return waits
}

func TestCheapRemindersKeepPaceBesideCallsThatCompute(t *testing.T) {
	for call, acceptRounds := range map[time.Duration]int{50 * time.Millisecond: 0, 200 * time.Millisecond: 0, 250 * time.Millisecond: 20, time.Second: 0} {
		simulate(t, func(t *testing.T, a *application) {
			a.acceptRounds = acceptRounds
			defer a.keepCalling(call)()
			period := 25 * call
			began := time.Now()
			late := make([]time.Duration, 40)
			var actors sync.WaitGroup
			for i := range late {
				actors.Go(func() {
					for tick := range 100 {
						due := began.Add(time.Duration(tick)*period + time.Duration(i))
						time.Sleep(time.Until(due))
						a.run(i, time.Millisecond, 0)
						late[i] = max(late[i], time.Since(due))
					}
				})
			}
			actors.Wait()
			if got := slices.Max(late); got > 3*period {
				t.Errorf("beside calls of %v, a tick ended after %v, want at most %v", call, got, 3*period)
			}
		})
	}
}

func TestCommandsThatComputeInALaterStepKeepTheQueueShort(t *testing.T) {
	const cost = 300 * time.Millisecond
	for _, steps := range [][]time.Duration{{cost, 0}, {0, cost, 0}, {0, 0, cost}, {0, 0, 0, 0, cost}} {
		simulate(t, func(t *testing.T, a *application) {
			// Nothing shows the cost of the first commands, and each step lets the places grow once more.
			want := 4 * placesMin * cost
			if got := slices.Max(a.workOff(1500, steps...)[500:]); got > want {
				t.Errorf("steps %v: got a queue of %v, want at most %v", steps, got, want)
			}
		})
	}
}

func TestCallsThatHaveEndedExcuseNoLongQueue(t *testing.T) {
	simulate(t, func(t *testing.T, a *application) {
		const cost = 300 * time.Millisecond
		time.AfterFunc(time.Minute, a.keepCalling(2*time.Second))
		if got := slices.Max(a.workOff(1000, cost)[500:]); got > 2*placesMin*cost {
			t.Errorf("got a queue of %v, want at most %v", got, 2*placesMin*cost)
		}
	})
}

func TestSlowBacklogDoesNotInheritThePlacesOfAFastOne(t *testing.T) {
	simulate(t, func(t *testing.T, a *application) {
		a.workOff(1000, 0)
		time.Sleep(time.Second)
		if got := slices.Max(a.workOff(100, time.Second)); got > 2*placesMin*time.Second {
			t.Errorf("got a queue of %v, want at most %v", got, 2*placesMin*time.Second)
		}
	})
}

func TestPlacesFollowTheTimesOfTheAnswers(t *testing.T) {
	for name, c := range map[string]struct{ milliseconds, want []int }{
		"prompt, then blocked": {[]int{1, 1, 1, 1, 1, 900}, []int{8, 16, 32, 64, 64, 4}},
		"always slow":          {[]int{200, 800, 800, 800, 800}, []int{4, 4, 8, 12, 16}},
		"slower with commands": {[]int{9000, 400, 200, 800, 1600, 2400, 9000}, []int{4, 4, 8, 12, 12, 8, 4}},
	} {
		simulate(t, func(t *testing.T, a *application) {
			var got []int
			for _, took := range c.milliseconds {
				a.answered(nil, time.Duration(took)*time.Millisecond)
				got = append(got, a.places)
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("%s: got %v places, want %v", name, got, c.want)
			}
		})
	}
}

func TestReplyAdmitsTheNextCommandInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWindow(func(ctx context.Context) { <-ctx.Done() })
		defer w.Close()
		began := time.Now()
		var all sync.WaitGroup
		for i := range 5 * placesMin {
			all.Go(func() {
				defer w.Enter().Leave()
				if got, want := time.Since(began), time.Duration(i/placesMin)*time.Second; got != want {
					t.Errorf("command %d was sent after %v, want %v", i, got, want)
				}
				time.Sleep(time.Second)
			})
			synctest.Wait()
		}
		all.Wait()
	})
}

func TestOneSlowCallInEachRoundStandsInForTheQuestionThatItOvertakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answer := make(chan struct{})
		w := NewWindow(func(context.Context) { <-answer })
		defer w.Close()
		w.usual = baseline{took: 750 * time.Millisecond, expires: time.Now().Add(baselineFor)}
		wantPlaces := func(when string, want int) {
			synctest.Wait()
			w.mu.Lock()
			defer w.mu.Unlock()
			if w.places != want {
				t.Errorf("%s: got %d places, want %d", when, w.places, want)
			}
		}
		w.NoteCall(time.Now().Add(-time.Second))
		wantPlaces("without a question", 4)
		for range 7 {
			go w.Enter()
		}
		time.Sleep(10 * time.Second)
		w.NoteCall(time.Now())
		wantPlaces("after a prompt call", 4)
		w.NoteCall(time.Now().Add(-time.Second))
		w.NoteCall(time.Now().Add(-time.Second))
		wantPlaces("after two calls of one round", 6)
		close(answer)
		wantPlaces("after the late answer", 6)
		time.Sleep(time.Second)
		w.Enter()
		wantPlaces("for the next backlog", 6)
	})
}

func TestAnswerFreesNoPlaceOfALaterCommand(t *testing.T) {
	simulate(t, func(t *testing.T, a *application) {
		earlier := map[*Place]struct{}{a.Enter(): {}}
		a.Enter()
		a.answered(earlier, time.Second)
		if len(a.taken) != 1 {
			t.Errorf("%d places are taken, want 1", len(a.taken))
		}
	})
}

func TestCommandsThatWaitEndAPauseBesideSlowCalls(t *testing.T) {
	simulate(t, func(t *testing.T, a *application) {
		defer a.keepCalling(200 * time.Millisecond)()
		began := time.Now()
		var all sync.WaitGroup
		for range 400 {
			all.Go(func() { a.Enter() })
		}
		time.AfterFunc(time.Minute, a.Close)
		all.Wait()
		if took := time.Since(began); took > 40*time.Second { // four places need 80 s
			t.Errorf("the commands were sent after %v", took)
		}
	})
}

func TestPauseEndsWithItsBacklog(t *testing.T) {
	simulate(t, func(t *testing.T, a *application) {
		a.Enter()
		a.answered(nil, time.Second)
		a.openQuestion()
		began := time.Now()
		if a.Enter(); time.Since(began) > 0 {
			t.Errorf("a single command has waited for %v", time.Since(began))
		}
	})
}

func TestCallsAmongCommandsEndOnlyAnOverduePause(t *testing.T) {
	simulate(t, func(t *testing.T, a *application) {
		a.Enter()
		a.round = time.Now()
		for range pauseMax/time.Second + 1 {
			sent := time.Now()
			time.Sleep(time.Second)
			a.NoteCall(sent)
		}
		if got := a.usual; got.value() != 0 || got.pause > 0 {
			t.Errorf("got %+v, want no pause, and no baseline that the command may have caused", got)
		}
	})
}

func TestVerySlowApplicationSeldomPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b baseline
		for answer := range 3 {
			time.Sleep(pauseMax)
			if b.note(pauseMax, true); (b.pause > 0) != (answer == 0) || b.value() != 0 {
				t.Errorf("answer %d: got %+v, want a pause only after the first, and no baseline", answer, b)
			}
		}
	})
}

func TestSteadyStreamOfCommandsThatWaitKeepsItsPlaces(t *testing.T) {
	simulate(t, func(t *testing.T, a *application) {
		began := time.Now()
		var all sync.WaitGroup
		for range 2000 {
			all.Go(func() { a.Enter() })
			time.Sleep(503 * time.Microsecond)
		}
		all.Wait()
		if took := time.Since(began); took > 1100*time.Millisecond {
			t.Errorf("the commands of a second were sent after %v", took)
		}
	})
}

func TestReplyAfterCloseAdmitsNoCommand(t *testing.T) {
	simulate(t, func(t *testing.T, a *application) {
		first := a.Enter()
		for range placesMin {
			go a.Enter()
		}
		synctest.Wait()
		a.Close()
		first.Leave()
		if len(a.taken) != placesMin-1 {
			t.Errorf("%d places are taken, want %d", len(a.taken), placesMin-1)
		}
	})
}

func TestApplicationIsCrowdedUntilTheNextMeasurementCanEnd(t *testing.T) {
	simulate(t, func(t *testing.T, a *application) {
		got := []bool{a.IsCrowded()}
		for range sampleAnswers {
			a.answered(nil, time.Second)
		}
		for _, wait := range []time.Duration{0, baselineFor + time.Second, pauseMax} {
			time.Sleep(wait)
			got = append(got, a.IsCrowded())
		}
		if want := []bool{false, true, true, false}; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}

func TestOnlyAWindowThatAsksKeepsAnAbandonedPlace(t *testing.T) {
	for w, want := range map[*Window]int{NewUnbounded(): 0, NewWindow(func(context.Context) {}): 1} {
		w.Enter().Abandon()
		if got := len(w.taken); got != want {
			t.Errorf("got %d of %d places taken, want %d", got, w.places, want)
		}
		w.Close()
	}
}
