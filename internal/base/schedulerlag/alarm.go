package schedulerlag

import (
	"sync/atomic"
	"time"
)

// alarmTimers is the number of chances of an alarm, one in each time slice. Ten come before replicas forget their leader.
const alarmTimers = 32

// alarm predicts a silence while a look still waits behind other goroutines. Go runs the goroutine of a timer at the end of the
// current time slice, ahead of all that wait, unless a later timer takes that place. So an alarm has several timers.
type alarm struct {
	offer    func(silence time.Duration)
	timers   [alarmTimers]*time.Timer
	lastLook atomic.Pointer[moment] // nil: the alarm is stopped
}

func newAlarm(offer func(silence time.Duration)) *alarm {
	a := &alarm{offer: offer}
	for i := range a.timers {
		a.timers[i] = time.AfterFunc(Max, a.ring)
	}
	a.postpone()
	return a
}

// postpone notes the end of a look.
func (a *alarm) postpone() {
	a.lastLook.Store(new(now()))
	a.set(lookEvery + harmless)
}

func (a *alarm) set(first time.Duration) {
	for i, timer := range a.timers {
		timer.Reset(first + sliceMax*time.Duration(i))
	}
}

// stop lets the timers expire without an effect.
func (a *alarm) stop() { a.lastLook.Store(nil) }

// ring assumes that all waiting goroutines compute, because it may not get another chance.
func (a *alarm) ring() {
	last := a.lastLook.Load()
	if last == nil {
		return
	}
	a.set(sliceMax)
	ahead := runnableEach()
	if silence := silenceAfter(last.busySince()-lookEvery, ahead, attemptsEach()); silence > 0 {
		a.offer(max(silence, silenceBehind(ahead)))
	}
}
