//go:build integration

package baddays_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: starting signals and conditional policies are exact through kills. Method: the program in testdata/starts, which
// writes each effect into a book.

func buildStarts(t *testing.T) (program string) {
	program = filepath.Join(t.TempDir(), "starts")
	if output, err := exec.CommandContext(t.Context(), "go", "build", "-o", program, "./testdata/starts").CombinedOutput(); err != nil {
		t.Fatalf("build the program: %v\n%s", err, output)
	}
	return program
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

	command := []string{buildStarts(t), "serve", "--data", t.TempDir(), "--partitions", "4"}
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

// within makes one request with a Go client, and gives it up after some time.
func (n *node) within(limit time.Duration, request func(c *holdfast.ClientContext) error) error {
	ctx, cancel := context.WithTimeout(n.t.Context(), limit)
	defer cancel()
	c := holdfast.Dial("http://" + n.Address())
	defer c.Conn().(io.Closer).Close()
	return request(c.With(ctx))
}
