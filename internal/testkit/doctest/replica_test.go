//go:build integration

package doctest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

const replicaGuide = "docs/replica/README.md"

// contents returns the text of the files of the module that match a pattern.
func contents(t *testing.T, pattern string) (all string) {
	t.Helper()
	files, _ := filepath.Glob(filepath.Join(moduleRoot(t), pattern))
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		all += string(text)
	}
	return all
}

// output runs a command of the module, and returns all that it prints, and its status.
func output(t *testing.T, dir string, args ...string) string {
	t.Helper()
	file, err := program(dir)
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command(file, args...).CombinedOutput()
	return fmt.Sprint(string(out), err)
}

// The test deletes the line as the reader does, and compares the results with the guide.
func TestBroadcastBreaksAsTheGuideShows(t *testing.T) {
	fulltest.Slow(t, "builds programs")
	shown := map[string][]string{}
	for _, b := range blocks(replicaGuide, contents(t, replicaGuide)) {
		shown[b.language] = append(shown[b.language], b.text)
	}
	broken := filepath.Join(t.TempDir(), "broken.go")
	write(t, broken, strings.Replace(shown["go"][0], "b.link.Broadcast(m)", "", 1))
	for _, c := range []struct{ got, want string }{
		{contents(t, "examples/broadcast/main.go"), shown["go"][0]},
		{output(t, "./examples/broadcast", "explore"), shown["text"][0]},
		{output(t, "./examples/broadcast", "sim"), "no violation; faults: Stops = 1\n<nil>"},
		{output(t, broken, "explore"), shown["text"][1] + "exit status 1"},
		{output(t, broken, "sim"), shown["text"][2] + "exit status 1"},
		{output(t, broken, "draw", "--explore"), contents(t, "docs/replica/broadcast.svg") + "<nil>"},
		{output(t, "./examples/forgetful", "explore"), strings.ReplaceAll(shown["text"][1], "Message{From:n3 Number:1 Text:hello}", "hello") + "exit status 1"},
	} {
		if !strings.Contains(c.got, c.want) {
			t.Errorf("got\n%s\nwant\n%s", c.got, c.want)
		}
	}
}

// The test removes the second round of reads as the reader does.
func TestRegisterWhoseReadsDoNotWriteBackIsCaught(t *testing.T) {
	fulltest.Slow(t, "builds programs")
	guide := contents(t, replicaGuide)
	all := blocks(replicaGuide, guide)
	source := all[slices.IndexFunc(all, func(b block) bool { return strings.Contains(b.text, "replica.Linearizable") })].text
	right, broken := filepath.Join(t.TempDir(), "register.go"), filepath.Join(t.TempDir(), "stale.go")
	write(t, right, source)
	write(t, broken, strings.Replace(source, "if r.stage == 1 {", "if r.stage == 1 && r.queue[0] != Read {", 1))
	for _, c := range []struct{ got, want string }{
		{output(t, right, "explore", "--states", "20000"), "because the claim reads it"},
		{output(t, right, "sim", "--seeds", "100"), "no violation; faults: Loss = 0.2"},
		{output(t, broken, "explore"), "not linearizable"},
		{output(t, broken, "sim"), "not linearizable"},
	} {
		if !strings.Contains(c.got, c.want) {
			t.Errorf("got\n%s\nwant\n%s", c.got, c.want)
		}
	}
}

func TestEachGoalOfReplicaHasACommandThatExists(t *testing.T) {
	fulltest.Slow(t, "builds programs")
	guide, s := contents(t, "docs/design/replica-package.md"), newShell(t)
	for goal := 1; goal <= 31; goal++ {
		row := regexp.MustCompile(fmt.Sprintf(`(?m)^\| R%d .*`, goal)).FindString(guide)
		commands := regexp.MustCompile("`((?:go|holdfast) [^`]+)`").FindAllStringSubmatch(row, -1)
		if len(commands) == 0 {
			t.Errorf("R%d has no command", goal)
		}
		for _, c := range commands {
			if err := s.check(strings.Fields(c[1])); err != nil {
				t.Errorf("R%d: %v", goal, err)
			}
		}
	}
}

// approvals gives the guide's member an address that is whole, one that is empty, and one whose key lacks a digit.
const approvals = `
func main() {
	public := map[replica.ID]ed25519.PublicKey{}
	keys := map[replica.ID]byzantine.Ed25519{}
	for _, id := range []replica.ID{1, 2, 3, 4, 5, 100} {
		key, private, _ := ed25519.GenerateKey(nil)
		public[id] = key
		keys[id] = byzantine.Ed25519{Name: "points", Private: private, Public: public}
	}
	whole := fmt.Sprintf("%x@127.0.0.1:7075", public[5])
	for _, address := range []string{whole, "", whole[1:]} {
		n := Member(keys[1], nil).Boot(replica.Setup{Self: 1, Nodes: []replica.ID{1, 2, 3, 4}, Choose: func(int) int { return 0 }})
		n.Step(replica.Input{Kind: replica.Start})
		for _, in := range []replica.Input{{Kind: replica.Synced}, {Kind: replica.Request, Value: Describe(keys[5], address)}, {Kind: replica.Synced}} {
			effects, _ := n.Step(in)
			for _, r := range effects.Delivers {
				fmt.Printf("%t %.15q; ", r.(Report).Status.Approved != nil, r.(Report).Error)
			}
		}
	}
}
`

func TestMemberOfTheGuideApprovesNoMalformedAddress(t *testing.T) {
	fulltest.Slow(t, "builds programs")
	const page = "docs/replica/byzantine-members.md"
	source := blocks(page, contents(t, page))[0].text
	file := filepath.Join(t.TempDir(), "points.go")
	write(t, file, strings.Replace(source, "package points", `package main; import ("crypto/ed25519"; "fmt")`, 1)+approvals)
	if got, want := output(t, file), `true ""; true ""; false "invalid Address"; <nil>`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
