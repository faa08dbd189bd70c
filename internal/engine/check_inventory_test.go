package engine

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/inventory"
)

// Goal: the inventory is the same with the indexes as without them, and reads no ended run that it does not list.
// Method: one partition with random changes is compared with the fold of its log, and the rows read are counted.

// readInventory is an inventory.Read that sends a request to the only partition.
func (r *rig) readInventory(from inventory.Cursor) (*inventory.Page, error) {
	a := &caller{}
	q := &msg.Request{Operation: msg.OperationInventory, Survey: new(msg.Survey), Payload: msg.Payload{Body: codec.Append(nil, &from)}}
	r.step(0, msg.Command{Kind: msg.CommandRequest, Request: q, Waiter: a})
	reply := a.reply(r.t)
	if reply.Read != nil {
		reply = reply.Read()
	}
	if reply.Err != nil {
		return nil, reply.Err
	}
	page := new(inventory.Page)
	return page, codec.Decode("Page", reply.Payload.Body, page)
}

// sumOfPages returns the contents of all pages from a cursor on, as one page.
func sumOfPages(t *testing.T, read inventory.Read, first inventory.Cursor) (sum inventory.Page) {
	t.Helper()
	for next := &first; next != nil; {
		page, err := read(*next)
		if err != nil {
			t.Fatal(err)
		}
		sum.Instances = append(sum.Instances, page.Instances...)
		sum.Inputs = append(sum.Inputs, page.Inputs...)
		sum.Ended = append(sum.Ended, page.Ended...)
		sum.Recent = append(sum.Recent, page.Recent...)
		sum.TooLarge = append(sum.TooLarge, page.TooLarge...)
		next = page.Next
	}
	return sum
}

// inventoryLines returns a line for each instance and input, and for each recent run with its journal.
func inventoryLines(t *testing.T, read inventory.Read, since msg.Time) (lines []string) {
	t.Helper()
	all := sumOfPages(t, read, inventory.Cursor{Part: inventory.PartState})
	for _, i := range all.Instances {
		lines = append(lines, fmt.Sprint("instance ", i.Ref, len(i.Collections)))
	}
	for _, in := range all.Inputs {
		lines = append(lines, fmt.Sprint("input ", in.Part, in.Message.Target, in.Message.Handler))
	}

	var wanted []inventory.Wanted
	for _, run := range inventory.Newest(sumOfPages(t, read, inventory.Cursor{Part: inventory.PartRecent, Since: since}).Recent) {
		lines = append(lines, fmt.Sprint("recent ", run.Ref, run.Started))
		wanted = append(wanted, inventory.Wanted{Ref: run.Ref, BytesMax: 1 << 20})
	}
	for _, run := range sumOfPages(t, read, inventory.Cursor{Part: inventory.PartJournal, Runs: wanted}).Ended {
		lines = append(lines, fmt.Sprint("journal ", run.Ref, run.Workflow.Status, len(run.Collections[0].Entries)))
	}
	return lines
}

// endFlows leaves some completed runs, each of which has begun later than the one before.
func (r *rig) endFlows(from, to int) {
	for n := from; n < to; n++ {
		r.advance(time.Millisecond)
		r.startFlow(fmt.Sprint("ended-", n), action{Do: "call", Name: "x"})
	}
}

// TestInventoryIsTheSameWithTheIndexes has no index of runs at first in odd seeds.
func TestInventoryIsTheSameWithTheIndexes(t *testing.T) {
	for seed := range uint64(6) {
		random := rand.New(rand.NewPCG(seed, 3))
		r, d := newRowsRig(t, Limits{})
		r.unverified = true
		d.keep = []int{0, 8 << 10, math.MaxInt}[seed%3]
		r.endFlows(0, 30)
		if seed%2 == 1 {
			r.dropRunIndex()
			r.restart(nil)
		}

		chosen := 0
		for step := range 80 {
			r.changeSomeOpenWork(random)
			switch random.IntN(12) {
			case 0:
				r.restart(nil)
			case 1, 2:
				r.saveAll()
			case 3:
				d.stuck = true
				r.saveAll()
			}

			since := r.now.Add(-time.Hour)
			got := inventoryLines(t, r.readInventory, since)
			folded := r.replayed(r.partitions[0].config)
			want := inventoryLines(t, func(from inventory.Cursor) (*inventory.Page, error) { return folded.Inventory(from)() }, since)
			if !slices.Equal(got, want) {
				t.Fatalf("seed %d, step %d: got\n%s\nwant\n%s", seed, step, strings.Join(got, "\n"), strings.Join(want, "\n"))
			}
			chosen += len(r.partitions[0].cache.mostlyEnded(inventory.Cursor{}))
			d.stuck = false
		}
		if chosen == 0 {
			t.Errorf("seed %d: got no page from the indexes, want some", seed)
		}
	}
}

func TestInventoryHasASignalThatWaitsAmongEndedRuns(t *testing.T) {
	r, _ := newRowsRig(t, Limits{})
	r.endFlows(0, 5)
	r.request(msg.Request{Operation: msg.OperationSubmit, Target: flowRef("unstarted"), Handler: "ping"})
	r.saveAll()

	all := sumOfPages(t, r.readInventory, inventory.Cursor{Part: inventory.PartState})

	wantText(t, "chosen workflows, and inputs", "[flow] 1", r.partitions[0].cache.mostlyEnded(inventory.Cursor{}), len(all.Inputs))
}

func TestInventoryReadsNoMoreRowsAmongMoreEndedRuns(t *testing.T) {
	r, d := newRowsRig(t, Limits{})
	r.unverified = true
	r.startFlow("open", action{Do: "await", Name: "ping"})
	created := 0
	measure := func(runs int, since msg.Time) (read int, lines []string) {
		r.endFlows(created, runs)
		created = runs
		r.saveAll()
		r.countSnapshotReads()
		d.blocked = nil
		d.read = 0

		lines = inventoryLines(t, r.readInventory, since)
		wantText(t, "reads within steps", "0", len(d.blocked))
		return d.read, lines
	}

	few, _ := measure(150, 0)
	fewOld, _ := measure(150, r.now+1)
	many, lines := measure(600, 0)
	manyOld, _ := measure(600, r.now+1)

	wantText(t, "rows read among recent runs, and among old ones", fmt.Sprint(few, fewOld), many, manyOld)
	wantText(t, "lines of an entity, an open run, and the newest runs with their journals", fmt.Sprint(2+2*(inventory.RecentRunsMax+1), true),
		len(lines), strings.HasPrefix(lines[2], "recent flow/ended-599"))
}

func TestInventoryHasOnlyTheWantedJournalsThatAreOfEndedRunsAndFit(t *testing.T) {
	r, _ := newRowsRig(t, Limits{})
	r.endFlows(0, 3)
	r.startFlow("open", action{Do: "await", Name: "ping"})
	r.startFlow("terminated", action{Do: "await", Name: "ping"})
	r.request(msg.Request{Operation: msg.OperationTerminate, Target: flowRef("terminated"), Mode: msg.ModeWorkflow})
	bytes := 0
	for _, entry := range r.instance(flowRef("ended-0")).journal() {
		bytes += len(entry)
	}

	var wanted []inventory.Wanted
	for _, of := range []msg.Ref{ref("x"), flowRef("open"), flowRef("terminated"), flowRef("none"), {}, flowRef("ended-0"), flowRef("ended-1")} {
		wanted = append(wanted, inventory.Wanted{Ref: of, BytesMax: bytes})
	}
	wanted[6].BytesMax /= 2
	sum := sumOfPages(t, r.readInventory, inventory.Cursor{Part: inventory.PartJournal, Runs: wanted})

	if len(sum.Ended) != 1 || sum.Ended[0].Ref != flowRef("ended-0") || !slices.Equal(sum.TooLarge, []string{"flow"}) {
		t.Errorf("got the runs %v and the too large ones %v, want ended-0 and one of flow", sum.Ended, sum.TooLarge)
	}
}
