//go:build integration

package baddays_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: a rolling upgrade survives a kill of either side. Method: examples/bank of each release, built from the
// history, beside that of this tree. Release 0.1.0 had only single servers.

var releases = []struct {
	name, commit string
	readsOurs    bool // it can load the records of this tree
	knowsFormat  bool // it knows the format to which this tree raises the data
}{
	{name: "0.2.0", commit: "2a95a3a"},
	{name: "0.3.0", commit: "8d2f1f78", readsOurs: true},
	{name: "0.4.0", commit: "6d94381b", readsOurs: true},
	{name: "0.5.0", commit: "3e7209de", readsOurs: true},
	{name: "0.6.0", commit: "bdaed869", readsOurs: true, knowsFormat: true},
	{name: "0.7.0", commit: "d85be921", readsOurs: true, knowsFormat: true},
	{name: "0.8.0", commit: "c5a5d308", readsOurs: true, knowsFormat: true},
}

const root = "../../../.."

func runIn(t *testing.T, dir, program string, arguments ...string) {
	t.Helper()
	command := exec.CommandContext(t.Context(), program, arguments...)
	command.Dir = dir
	if output, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", command, err, output)
	}
}

func buildBank(t *testing.T, tree string) (program string) {
	t.Helper()
	program = filepath.Join(t.TempDir(), "bank")
	runIn(t, tree, "go", "build", "-trimpath", "-buildvcs=false", "-o", program, "./examples/bank")
	return program
}

func checkOut(t *testing.T, commit string) (tree string) {
	t.Helper()
	if exec.CommandContext(t.Context(), "git", "cat-file", "-e", commit).Run() != nil {
		t.Skipf("it needs the commit %s: fetch the whole history", commit)
	}
	tree = t.TempDir()
	runIn(t, root, "git", "archive", "--output", filepath.Join(tree, "tree.tar"), commit)
	runIn(t, tree, "tar", "-xf", "tree.tar")
	return tree
}

func TestUpgradeSurvivesKillsOfEitherRelease(t *testing.T) {
	if !fulltest.Named("EitherRelease") {
		t.Skip("it compiles the earlier releases: -run EitherRelease runs it")
	}
	ours := buildBank(t, root)
	for _, release := range releases {
		t.Run(release.name, func(t *testing.T) {
			u := upgrade{old: buildBank(t, checkOut(t, release.commit)), ours: ours, readsOurs: release.readsOurs, knowsFormat: release.knowsFormat}
			t.Run("cluster", u.testCluster)
			t.Run("replicas", u.testReplicas)
			if release.name == "0.3.0" { // it stores feeds, but does not serve them
				t.Run("feeds", u.testFeeds)
				t.Run("refusals of a cluster", u.testRefusalsOfACluster)
				t.Run("refusals of replicas", u.testRefusalsOfReplicas)
			}
			if release.name == "0.5.0" {
				t.Run("way back", u.testWayBack)
				t.Run("format beside it", u.testFormatBesideTheOldNode)
			}
		})
	}
}

// upgrade has the programs before and after.
type upgrade struct {
	old, ours   string
	readsOurs   bool
	knowsFormat bool
}

// books counts the rounds of transfers. In each, all payers pay 1 to their payees.
type books struct{ rounds int }

const payers = 16

func openBooks(n *node) *books {
	n.t.Helper()
	n.await("GET", "/readyz", "", "status 200")
	for i := range payers {
		n.expect("POST", fmt.Sprintf("entities/account/payer%d/deposit", i), "1000", "status 200")
	}
	return new(books)
}

// pay starts a round, and does not wait for its end.
func (b *books) pay(n *node) {
	n.t.Helper()
	b.rounds++
	for i := range payers {
		n.await("POST", fmt.Sprintf("workflows/transfer/%d-%d", b.rounds, i), fmt.Sprintf(`{"from":"payer%d","to":"payee%[1]d","amount":1}`, i), "status 20")
	}
}

// check waits until each transfer has happened once.
func (b *books) check(n *node) {
	n.t.Helper()
	for i := range payers {
		for name, want := range map[string]int{"payer": 1000 - b.rounds, "payee": b.rounds} {
			n.await("POST", fmt.Sprintf("entities/account/%s%d/balance", name, i), "", fmt.Sprintf("status 200 %d\n", want))
		}
	}
}

func (u upgrade) testCluster(t *testing.T) {
	url := newDatabase(t).URL()
	join := func(program string, flags ...string) *node {
		return startCommand(t, append([]string{program, "serve", "--cluster", url, "--partitions", "8", "--groups", "4"}, flags...)).serving()
	}
	old := join(u.old)
	b := openBooks(old)
	b.pay(old)
	ours := join(u.ours)
	ours.await("GET", "cluster", "", `"moves":[]`)
	ours.await("GET", "cluster", "", `"reason":"count"`) // so the old node gets reports with the new fields
	b.pay(ours)
	b.pay(old)
	if u.readsOurs {
		ours.ask(patience, "POST", "compact", "") // the old node refuses its part
	}
	ours.Kill()
	if u.readsOurs {
		b.check(old)
	} else {
		awaitText(t, "unknown critical field", old.log.String)
	}
	ours = join(u.ours, "--keep-format") // the old node returns after it was the last one
	b.check(ours)
	b.check(old)

	b.pay(old)
	old.Kill()
	b.check(ours)
	old = join(u.old)
	b.pay(old)
	b.check(old)

	ours.Kill()
	ours = join(u.ours, "--memory", "64MiB", "--keep-format")
	b.pay(ours)
	if !u.readsOurs {
		ours.await("GET", "cluster", "", `"unconverted":true`)
	}
	old.Stop(patience)
	ours.await("GET", "/metrics", "", "\nholdfast_unconverted_log_groups 0\n")
	ours.await("POST", "compact", "", "status 200") // so each log group has rows
	b.check(ours)
	if ours.Kill(); !u.readsOurs {
		return
	}
	old = join(u.old)
	b.check(old)

	ours = join(u.ours)
	b.pay(ours)
	old.Stop(patience)
	ours.await("GET", "overview", "", `"format":7`)
	b.pay(ours)
	b.check(ours)
	if !u.knowsFormat {
		u.wantRefusedFormat(t, url)
		return
	}
	b.pay(ours)
	ours.Kill()
	b.check(join(u.old))
}

func (u upgrade) wantRefusedFormat(t *testing.T, url string) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	output, err := exec.CommandContext(ctx, u.old, "serve", "--cluster", url, "--listen", "127.0.0.1:0").CombinedOutput()
	if err == nil || !strings.Contains(string(output), "the tables have format 7") {
		t.Errorf("the old release ended with %v and %s, want that it refuses the format", err, output)
	}
}

// trio is three replicas.
type trio struct {
	t                         *testing.T
	addresses, dirs, programs [3]string
	nodes                     [3]*node
}

func newTrio(t *testing.T, program string) *trio {
	r := &trio{t: t}
	for i := range r.nodes {
		r.addresses[i], r.dirs[i] = livetest.FreeAddress(t), t.TempDir()
	}
	for i := range r.nodes {
		r.start(i, program)
	}
	return r
}

func (r *trio) start(i int, program string) {
	r.programs[i] = program
	r.nodes[i] = startCommand(r.t, []string{program, "serve", "--data", r.dirs[i], "--partitions", "4",
		"--replicas", strings.Join(r.addresses[:], ","), "--advertise", r.addresses[i]}).serving()
}

// leader returns the index of the replica that leads, when all have its frames.
func (r *trio) leader() int {
	var status answer.Replicas
	awaitText(r.t, "settled", func() string {
		text := r.nodes[0].ask(patience, "GET", "replicas", "")
		if json.Unmarshal([]byte(strings.TrimPrefix(text, "status 200")), &status) != nil || status.Leader == 0 || strings.Contains(text, `"problem"`) ||
			slices.ContainsFunc(status.Members, func(m answer.Replica) bool { return m.Frame != status.Members[0].Frame }) {
			return text
		}
		return "settled"
	})
	return status.Leader - 1
}

// replace kills a replica at work, checks that the other two serve, and starts a program in its place.
func (r *trio) replace(b *books, i int, program string) {
	r.leader()
	b.pay(r.nodes[i])
	r.nodes[i].Kill()
	b.check(r.nodes[(i+1)%3])
	b.check(r.nodes[(i+2)%3])
	r.start(i, program)
}

func (u upgrade) testReplicas(t *testing.T) {
	r := newTrio(t, u.old)
	b := openBooks(r.nodes[0])
	r.replace(b, 0, u.ours)
	for kills := 0; !strings.Contains(r.nodes[0].log.String(), `"msg":"new leader","leader":1,`); kills++ {
		if kills == 30 {
			t.Fatal("the upgraded replica is never elected")
		}
		leader := r.leader()
		r.replace(b, leader, r.programs[leader])
	}
	r.replace(b, 0, u.ours)
	r.replace(b, 1, u.ours)
	r.replace(b, 0, u.ours)
	r.replace(b, 2, u.old)
	r.replace(b, 2, u.ours)
	r.replace(b, r.leader(), u.ours)
	if u.readsOurs { // the data of the others has no rows
		r.nodes[r.leader()].await("GET", "overview", "", `"format":7`)
		r.replace(b, r.leader(), u.ours)
	}
}
