package world

import (
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"
)

// This file finds code that blocks in real time: on a channel, a lock or a connection of
// its own. A world runs one thing at a time, so while such code blocks, nothing can wake
// it. Code that runs, however slowly, is not reported.

const (
	// lookEvery is the time between two looks. Code counts as blocked after
	// blockedLooks looks that find it blocked in the same place: on a busy machine,
	// code that makes progress blocks now and then.
	lookEvery    = 100 * time.Millisecond
	blockedLooks = 3
)

// runGuarded runs a world on a goroutine of its own. If the world blocks, it returns a
// violation and leaves the goroutine behind. Working returns the current work, or nil.
func runGuarded(run func(), working func() *work) (violation string) {
	ended, returned, id := make(chan struct{}), false, make(chan string, 1)
	go func() {
		defer close(ended)
		id <- goroutineID()
		run()
		returned = true
	}()
	g := guard{working: working, goroutines: []string{<-id, goroutineID()}}
	ticker := time.NewTicker(lookEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ended:
			if !returned {
				runtime.Goexit() // a client has called FailNow
			}
			return ""
		case <-ticker.C:
			if violation := g.look(time.Now()); violation != "" {
				return violation
			}
		}
	}
}

// guard watches whether the code in a world blocks.
type guard struct {
	working    func() *work
	goroutines []string // of the world and its caller, which make the coroutines
	work       *work    // at the last look
	since      time.Time
	place      string
	looks      int // in a row that found the work blocked at the place
}

// look returns the violation if code has blocked for too long, and an empty string
// otherwise.
func (g *guard) look(now time.Time) string {
	current := g.working()
	if current == nil || current != g.work {
		g.work, g.since, g.place, g.looks = current, now, "", 0
		return ""
	}
	if now.Sub(g.since) < current.patience() {
		return ""
	}
	state, place := blocked(stacks(), slices.Concat(g.goroutines, current.makers))
	if g.looks++; place == "" || place != g.place {
		g.place, g.looks = place, 1
	}
	if place == "" || g.looks < blockedLooks {
		return ""
	}
	return fmt.Sprintf("%v blocks for %v of real time at %s (%s): a world runs one thing at a time, so no timer, signal or stop can wake it, "+
		"even through ctx.Done; wait with the Sleep of the workflow or the World, and replace a slow activity with Fakes that return RetryAfter",
		current, current.patience(), place, state)
}

// goroutineHeader is the first line of a goroutine in a dump of stacks.
var goroutineHeader = regexp.MustCompile(`^goroutine (\d+) .*\[([^\],]+)`)

// goroutineID returns the number of the calling goroutine.
func goroutineID() string {
	var b [64]byte
	return goroutineHeader.FindStringSubmatch(string(b[:runtime.Stack(b[:], false)]))[1]
}

// stacksMax bounds a dump of stacks: some thousand goroutines.
const stacksMax = 16 << 20

// stacks returns the stacks of all goroutines.
func stacks() string {
	for size := 1 << 16; ; size *= 4 {
		b := make([]byte, size)
		if n := runtime.Stack(b, true); n < size || size >= stacksMax {
			return string(b[:n])
		}
	}
}

// blocked finds the goroutine that runs the world's code: one of these, or a coroutine
// that they have made. It returns the state in which that blocks, and the innermost
// line outside of the standard library. Place is empty if it does not block.
func blocked(dump string, goroutines []string) (state, place string) {
	for _, stack := range strings.Split(dump, "\n\n") {
		header := goroutineHeader.FindStringSubmatch(stack)
		if header == nil || header[1] == goroutines[1] || header[1] != goroutines[0] && !madeBy(stack, goroutines) {
			continue
		}
		switch state = header[2]; state {
		case "coroutine", "running", "runnable", "syscall", "GC assist wait", "preempted":
			continue
		}
		if place = lineOf(stack); place != "" {
			return state, place
		}
	}
	return "", ""
}

// madeBy reports whether one of the goroutines has made the coroutine of a stack.
func madeBy(stack string, goroutines []string) bool {
	at := strings.LastIndex(stack, "\ncreated by iter.Pull")
	if at < 0 {
		return false
	}
	maker, _, _ := strings.Cut(stack[at+1:], "\n")
	for _, id := range goroutines {
		if strings.HasSuffix(maker, " in goroutine "+id) {
			return true
		}
	}
	return false
}

// standard matches packages of the standard library in which code blocks.
var standard = regexp.MustCompile(`^(runtime|sync|time|iter|internal|context|net|os|io|bufio|syscall|crypto|database/sql)[./]`)

// lineOf returns the innermost line of a stack outside of the standard library.
func lineOf(stack string) string {
	lines := strings.Split(stack, "\n")
	for n := 1; n+1 < len(lines); n += 2 {
		if !standard.MatchString(lines[n]) {
			place, _, _ := strings.Cut(strings.TrimSpace(lines[n+1]), " +0x")
			return place
		}
	}
	return ""
}
