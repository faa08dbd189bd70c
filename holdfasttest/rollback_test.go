//go:build integration

package holdfasttest_test

import (
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// Goal: a renamed field and a rollback lose no data. Method: deploy four versions of a till
// while clients pay. The last version has all fields and adds them up.

type (
	till struct {
		Paid int
		By   holdfast.Map[string, struct{ Paid int }]
	}
	renamedTill struct {
		Settled int
		By      holdfast.Map[string, struct{ Settled int }]
	}
	wholeTill struct {
		Paid, Settled int
		By            holdfast.Map[string, struct{ Paid, Settled int }]
	}
)

// tillApp is a version whose update counts a payment in its own fields.
func tillApp[S any](name string, pay func(*S, string), sums func(*S) (int, int)) *holdfast.App {
	tills := holdfast.NewEntity[S]("till")
	return holdfast.NewApp("till", holdfast.Version(name),
		holdfast.NewUpdate[string, holdfast.Void](tills, "pay").Handle(func(ctx *holdfast.UpdateContext[S], who string) (v holdfast.Void, err error) {
			pay(&ctx.State, who)
			return v, nil
		}),
		holdfast.NewRead[holdfast.Void, [2]int](tills, "sums").Handle(func(ctx *holdfast.ReadContext[S], _ holdfast.Void) (both [2]int, err error) {
			both[0], both[1] = sums(&ctx.State)
			return both, nil
		}))
}

func oldTill(version string) *holdfast.App {
	return tillApp(version, func(s *till, who string) {
		s.Paid++
		entry, _ := s.By.Get(who)
		entry.Paid++
		s.By.Put(who, entry)
	}, func(*till) (int, int) { return 0, 0 })
}

func TestRenamedFieldAndRollbackLoseNothing(t *testing.T) {
	renamed := tillApp("2", func(s *renamedTill, who string) {
		s.Settled++
		entry, _ := s.By.Get(who)
		entry.Settled++
		s.By.Put(who, entry)
	}, func(*renamedTill) (int, int) { return 0, 0 })
	whole := tillApp("4", func(s *wholeTill, who string) {
		s.Paid++
		entry, _ := s.By.Get(who)
		entry.Paid++
		s.By.Put(who, entry)
	}, func(s *wholeTill) (total, each int) {
		for _, entry := range s.By.All() {
			each += entry.Paid + entry.Settled
		}
		return s.Paid + s.Settled, each
	})
	tills := holdfast.NewEntity[wholeTill]("till")
	pay, sums := holdfast.NewUpdate[string, holdfast.Void](tills, "pay"), holdfast.NewRead[holdfast.Void, [2]int](tills, "sums")
	const payments = 30
	summed := 0 // the number of worlds that ended with the last version
	holdfasttest.Run(t, oldTill("1"), func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			for n := range payments {
				if _, err := pay.Call(c, "main", []string{"ann", "bob"}[n%2]); err != nil {
					w.Fatalf("pay: %v", err)
				}
			}
		})
		w.Finally("every payment is there", func(s holdfasttest.State) bool {
			both, err := sums.Call(s, "main", holdfast.None)
			if err == nil && both == [2]int{} {
				return true // an earlier version does not have all fields
			}
			summed++
			return err == nil && both == [2]int{payments, payments}
		})
	}, holdfasttest.Seeds(40), holdfasttest.Rate(holdfasttest.Upgraded, 0.04), holdfasttest.Upgrades(renamed, oldTill("3"), whole))
	if summed == 0 {
		t.Error("no world came to the last version")
	}
}
