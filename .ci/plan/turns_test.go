package main

// Goal: each job gets its turn, with any number of commits. Method: the planner and the script run
// several times in a row with the same number.

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestEachJobThatFitsGetsItsTurnAfterSlowCores(t *testing.T) {
	all := []job{{step: "a", seconds: 200}, {step: "b", seconds: 200}, {step: "too long", seconds: 400}, {step: "c", seconds: 200}}
	const seconds = 200 + editSecondsMin
	var got strings.Builder
	for now := 1; now <= 6; now++ {
		shares := divide(all)
		for _, j := range fill(shares[longestWaiting(shares, 2, seconds)], all, seconds) {
			all[slices.Index(all, j)].lastTurn = now
			got.WriteString(j.step)
		}
	}
	if want := "cabcab"; got.String() != want {
		t.Errorf("got the jobs %s, want %s", &got, want)
	}
}

func TestSharesTakeTurnsAndAFailedOneIsRepeated(t *testing.T) {
	small(t)
	write(t, map[string]string{
		".ci/table": "a share front - -\nb share front - -\nc share front - -\n",
		".ci/costs": "a - ?\nb - ?\nc - ?\n",
		".ci/steps": smallSteps + "step_a() { :; }\nstep_b() { :; }\nstep_c() { $COMMAND; }\n",
	})
	for _, c := range []struct{ claim, share, command, want string }{
		{"the number of commits decides at first", "", "true", "b"},
		{"the next share follows", "", "false", "c"},
		{"the variable takes precedence", "1", "true", "b"},
		{"the failed share is repeated", "", "true", "c"},
		{"the last share follows", "", "true", "a"},
	} {
		t.Setenv("CI_SHARE", c.share)
		t.Setenv("COMMAND", c.command)
		out, err := exec.CommandContext(t.Context(), ".ci/run").CombinedOutput()
		ran := regexp.MustCompile(`== (\w) \(`).FindAllStringSubmatch(string(out), -1)
		if len(ran) != 1 || ran[0][1] != c.want || (err != nil) != (c.command == "false") {
			t.Fatalf("%s: got %v and\n%s\nwant the step %s", c.claim, err, out, c.want)
		}
	}
}
