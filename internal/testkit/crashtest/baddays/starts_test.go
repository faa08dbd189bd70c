//go:build integration

package baddays_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: starting signals and conditional policies are exact through kills, and beside release 0.8.0 they work or are
// refused. Method: the program in testdata/starts, which writes each effect into a book.

const startsHome = "internal/testkit/crashtest/baddays/testdata/starts"

func buildStarts(t *testing.T, tree string) (program string) {
	program = filepath.Join(t.TempDir(), "starts")
	runIn(t, tree, "go", "build", "-trimpath", "-buildvcs=false", "-o", program, "./"+startsHome)
	return program
}

// buildOldStarts builds the program with release 0.8.0, in which its signal is a plain one.
func buildOldStarts(t *testing.T) (program string) {
	tree := checkOut(t, "c5a5d308")
	dir := filepath.Join(tree, startsHome)
	plain := "package main\n\nimport \"github.com/holdfast-io/holdfast\"\n\nvar mailOptions []holdfast.HandleOption\n"
	if err := errors.Join(os.CopyFS(dir, os.DirFS("testdata/starts")), os.WriteFile(filepath.Join(dir, "option.go"), []byte(plain), 0o600)); err != nil {
		t.Fatal(err)
	}
	return buildStarts(t, tree)
}

// awaitBook waits until the book of an ID has exactly these numbers.
func (n *node) awaitBook(id string, want []int) {
	n.t.Helper()
	text, _ := json.Marshal(want) // numbers always encode
	n.await("POST", "entities/book/"+id+"/show", "", fmt.Sprintf("status 200 %s\n", text))
}

func TestStartsAreExactThroughKills(t *testing.T) {
	fulltest.Drill(t)
	const ids, signals, kills = 20, 100, 8
	mailbox := holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("mailbox")
	mail := holdfast.NewSignal[int](mailbox, "mail", holdfast.StartsRun())
	pay := holdfast.NewWorkflow[int, int]("pay")

	command := []string{buildStarts(t, root), "serve", "--data", t.TempDir(), "--partitions", "4"}
	var present atomic.Pointer[node]
	present.Store(startCommand(t, command).serving())
	var confirmed atomic.Int64

	// insist retries a request at the present process, since each one has another address.
	insist := func(request func(c *holdfast.ClientContext) error) {
		for t.Context().Err() == nil && present.Load().within(2*time.Second, request) != nil {
			time.Sleep(20 * time.Millisecond)
		}
	}
	idOf := func(n int) string { return fmt.Sprint([]string{"plain", "tidy"}[n%2], n) }
	var senders sync.WaitGroup
	for n := range ids {
		senders.Go(func() {
			random := rand.New(rand.NewPCG(uint64(n), 0))
			for number := range signals {
				key := holdfast.IdempotencyKey(strconv.Itoa(number))
				insist(func(c *holdfast.ClientContext) error { return mail.Submit(c, idOf(n), number, key) })
				if n == 0 {
					insist(func(c *holdfast.ClientContext) error {
						_, err := pay.Call(c, "payments", number+1, key, holdfast.OnConflict(holdfast.RejectIfOpen))
						return err
					})
				}
				confirmed.Add(1)
				time.Sleep(time.Duration(random.IntN(40_000)) * time.Microsecond)
			}
		})
	}
	for kill := range int64(kills) {
		livetest.Eventually(t, "more signals", func() bool { return confirmed.Load() > (kill+1)*ids*signals/(kills+2) })
		present.Load().Kill()
		present.Store(startCommand(t, command).serving())
	}
	senders.Wait()

	last := present.Load()
	var numbers []int
	for number := range signals + 1 {
		numbers = append(numbers, number)
	}
	for n := range ids {
		last.awaitBook(idOf(n), numbers[:signals])
		last.await("GET", "workflows/mailbox/"+idOf(n), "", `"status":"completed"`)
	}
	last.awaitBook("payments", numbers[1:])
	last.expect("GET", "dead-letters", "", `"dead_letters":[]`)
}

func TestNewStartsWorkOrAreRefusedBesideEitherRelease(t *testing.T) {
	if !fulltest.Named("EitherRelease") {
		t.Skip("it compiles the last release: -run EitherRelease runs it")
	}
	u := upgrade{old: buildOldStarts(t), ours: buildStarts(t, root)}
	t.Run("cluster", u.testStartsInACluster)
	t.Run("replicas", u.testStartsOnReplicas)
}

// tryPolicies gives an ID a failed run, and then starts it with each conditional policy. It checks that each accepted
// start has had its one effect, and a refused one none. It returns the number of refusals.
func tryPolicies(n *node, id string) (refusals int) {
	n.t.Helper()
	start := "workflows/pay/" + id + "?wait=1m&on_conflict="
	n.await("POST", start, "0", `"status":"failed"`)
	var book []int
	try := func(path, input string, pays bool) {
		n.t.Helper()
		got := n.ask(patience, "POST", path, input)
		switch {
		case strings.Contains(got, `"status":"completed"`):
			if pays {
				book = append(book, 1)
			}
		case strings.Contains(got, `"code":"conflict"`), strings.Contains(got, "unknown conflict policy"):
			refusals++
		default:
			n.t.Fatalf("%s: got %s, want a completed run or a refusal", path, got)
		}
	}

	try(start+"renew_if_failed", "1", true)
	try(start+"renew_if_failed", "1", false)
	try(start+"reject_if_open", "1", true)
	try("workflows/parent/"+id+"?wait=1m", `"reject_if_open"`, true)
	n.awaitBook(id, book)
	return refusals
}

func (u upgrade) testStartsInACluster(t *testing.T) {
	url := newDatabase(t).URL()
	join := func(program string) *node {
		return startCommand(t, []string{program, "serve", "--cluster", url, "--partitions", "8", "--groups", "4"}).serving()
	}
	old := join(u.old)
	ours := join(u.ours)
	ours.await("GET", "cluster", "", `"reason":"count"`)
	ours.await("GET", "cluster", "", `"moves":[]`)
	old.expect("POST", "workflows/pay/a?on_conflict=reject_if_open", "1", "status 400")
	old.expect("POST", "workflows/pay/a?on_conflict=renew_if_failed", "1", "status 400")

	const ids = 32
	var refusals []int
	for n := range ids {
		refusals = append(refusals, tryPolicies(ours, fmt.Sprint("pay", n)))
		[]*node{old, ours}[n%2].expect("POST", fmt.Sprintf("workflows/mailbox/box%d/signals/mail", n), "1", "status 202")
	}
	if !slices.Contains(refusals, 0) || !slices.Contains(refusals, 4) {
		t.Errorf("got the refusals %v, want IDs of both nodes", refusals)
	}

	// The signals that the old node has kept as early ones start their runs now.
	old.Kill()
	for n := range ids {
		ours.awaitBook(fmt.Sprint("box", n), []int{1})
		ours.await("GET", fmt.Sprint("workflows/mailbox/box", n), "", `"status":"completed"`)
	}

	// The old release opens all that the new one has written.
	ours.Kill()
	old = join(u.old)
	for n := range ids {
		old.await("POST", fmt.Sprintf("workflows/mailbox/box%d/signals/mail", n), "2", "status 409")
		old.expect("GET", fmt.Sprintf("workflows/parent/pay%d/history", n), "", "status 200")
	}
}

func (u upgrade) testStartsOnReplicas(t *testing.T) {
	r := newTrio(t, u.old)
	restart := func(i int, program string) {
		r.nodes[i].Kill()
		r.start(i, program)
	}
	upgraded := (r.leader() + 1) % 3
	restart(upgraded, u.ours)

	// The loop ends when each release has led once. The old replicas fold the records of the new leader.
	led := map[string]bool{}
	for round := 0; len(led) < 2; round++ {
		if round == 30 {
			t.Fatal("one of the releases is never elected")
		}
		leader := r.leader()
		refusals := tryPolicies(r.nodes[upgraded], fmt.Sprint("pay", round))
		if r.leader() == leader { // otherwise both releases may have decided
			if (refusals == 0) != (leader == upgraded) {
				t.Fatalf("got %d refusals under the leader %d; replica %d is the new one", refusals, leader, upgraded)
			}
			led[r.programs[leader]] = true
		}

		if leader == upgraded {
			restart(leader, u.ours)
		} else {
			r.elect(upgraded)
		}
	}
	r.leader()
}

// elect lets a replica win the next election, by making the log of its only voter shorter than its own.
func (r *trio) elect(wanted int) {
	leader := r.leader()
	if leader == wanted {
		return
	}
	voter := 3 - leader - wanted
	write := func() {
		r.nodes[wanted].await("POST", fmt.Sprintf("workflows/pay/vote%d?wait=1m", time.Now().UnixNano()), "0", `"status":"failed"`)
	}

	r.nodes[voter].Kill()
	write()
	r.nodes[leader].Kill()
	r.start(voter, r.programs[voter])
	write()
	r.start(leader, r.programs[leader])
}

// within makes one request with a Go client, and gives it up after some time.
func (n *node) within(limit time.Duration, request func(c *holdfast.ClientContext) error) error {
	ctx, cancel := context.WithTimeout(n.t.Context(), limit)
	defer cancel()
	c := holdfast.Dial("http://" + n.Address())
	defer c.Conn().(io.Closer).Close()
	return request(c.With(ctx))
}
