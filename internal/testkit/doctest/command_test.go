//go:build integration

package doctest

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

const (
	// commandTimeMax ends a command that never prints its output. It is long for busy machines.
	commandTimeMax = time.Minute
	// rereadPause is the time between two runs of a command that only reads.
	rereadPause = 100 * time.Millisecond
)

var (
	// streamPattern matches the commands that run until the reader interrupts them.
	streamPattern = regexp.MustCompile(`^holdfast (\w+ )?(follow|watch) `)
	// readPattern matches the commands that change nothing.
	readPattern = regexp.MustCompile(`^holdfast (\w+ )?(get|show|find|count|list|describe|events|sql)\b`)
)

// runHoldfast runs a command of a session against a server, and returns its output. Messages take
// effect after their sender's reply, so a read is repeated until it shows the printed output.
func runHoldfast(ctx context.Context, address string, c command) (string, error) {
	file, err := program("./cmd/holdfast")
	if err != nil {
		return "", err
	}
	line, deadline := strings.Join(c.words, " "), time.Now().Add(commandTimeMax)
	ctx, cancel := context.WithTimeout(ctx, 2*commandTimeMax)
	defer cancel()
	for {
		run := exec.CommandContext(ctx, file, c.words[1:]...)
		run.Env = append(os.Environ(), "HOLDFAST_SERVER="+address, "TZ=UTC")
		if streamPattern.MatchString(line) {
			return readUntil(run, c.output)
		}
		out, err := run.CombinedOutput()
		if shows(c.output, string(out)) || !readPattern.MatchString(line) || time.Now().After(deadline) {
			return string(out), err
		}
		time.Sleep(rereadPause)
	}
}

// readUntil runs a command until it has printed as many lines as an output has, and returns them.
func readUntil(run *exec.Cmd, output string) (got string, err error) {
	pipe, err := run.StdoutPipe()
	if err != nil {
		return "", err
	}
	if err := run.Start(); err != nil {
		return "", err
	}
	lines := bufio.NewScanner(pipe)
	for strings.Count(got, "\n") < strings.Count(output, "\n") && lines.Scan() {
		got += lines.Text() + "\n"
	}
	_ = run.Process.Kill() // it may have ended
	_ = run.Wait()         // it reports the kill
	return got, lines.Err()
}

// TestTheRolloutTokenMayCheckADeployment makes the token "rollout" as each page does, and uses
// it for "workflow check".
func TestTheRolloutTokenMayCheckADeployment(t *testing.T) {
	fulltest.Slow(t, "builds programs")
	checked := 0
	for _, b := range documents(t) {
		for line := range strings.Lines(b.text) {
			if strings.HasPrefix(line, "holdfast token add rollout ") {
				checked++
				t.Run(b.document, func(t *testing.T) { checkDeployment(t, strings.Fields(line)) })
			}
		}
	}
	if checked == 0 {
		t.Error("no page makes the token rollout, want some")
	}
}

func checkDeployment(t *testing.T, addToken []string) {
	holdfast, err := program("./cmd/holdfast")
	if err != nil {
		t.Fatal(err)
	}
	counter, err := program("./examples/counter")
	if err != nil {
		t.Fatal(err)
	}
	add := exec.Command(holdfast, addToken[1:]...)
	add.Dir = t.TempDir()
	token, err := add.Output()
	if err != nil {
		t.Fatalf("%v: %v", addToken, err)
	}
	tokens := filepath.Join(add.Dir, addToken[slices.Index(addToken, "--tokens")+1])
	server := startServer(t, counter, t.TempDir(), "--tokens", tokens)
	defer server.Kill()
	check := exec.Command(counter, "workflow", "check", "--server", server.Address())
	check.Env = append(os.Environ(), "HOLDFAST_TOKEN="+strings.TrimSpace(string(token)))
	if out, err := check.CombinedOutput(); err != nil {
		t.Errorf("workflow check with the token of %v: %v\n%s", addToken, err, out)
	}
}
