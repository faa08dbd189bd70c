//go:build integration

package main

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

const day = 24 * time.Hour

// start is before nine, on a day that February lacks. The next year is a leap year.
var start = time.Date(2027, 1, 30, 6, 0, 0, 0, time.UTC)

var service = app(func(_ context.Context, in Invoice) (bool, error) { return in.Card != "expired", nil })

func signUp(w *holdfasttest.World, c *holdfast.ClientContext, customer, card string) {
	if _, err := Subscribe.Call(c, customer, Terms{"acme", customer + "@example.com", card, 900}); err != nil {
		w.Fatalf("subscribe %s: %v", customer, err)
	}
}

// expectNotices checks the days on which a customer has got notices with a status.
func expectNotices(w *holdfasttest.World, customer, status, days string) {
	w.Finally(customer+" is "+status+" on "+days, func(s holdfasttest.State) bool {
		var got []string
		for _, e := range holdfasttest.Published(s, Notices) {
			if e.Key == customer && e.Value.Status == status {
				got = append(got, e.Time.Format("Jan2"))
			}
		}
		return strings.Join(got, " ") == days
	})
}

func expectPastDue(w *holdfasttest.World, c *holdfast.ClientContext, want int64) {
	if got, err := PastDue.Sum(c, "acme", holdfast.Span[int64]{}); got != want || err != nil {
		w.Fatalf("got %d cents past due, %v; want %d", got, err, want)
	}
}

// thirteenMonths has Ada, whose card works, and Bob, who pays his first invoice late, never pays the second, and cancels.
func thirteenMonths(w *holdfasttest.World) {
	w.Do(func(c *holdfast.ClientContext) {
		c = w.UntilAnswered(c)
		signUp(w, c, "ada", "visa")
		signUp(w, c, "bob", "expired")
		w.Sleep(c, 4*day)
		expectPastDue(w, c, 900)
		if err := Paid.Submit(c, "bob-2027-01", holdfast.None); err != nil {
			w.Fatalf("pay: %v", err)
		}
		w.Sleep(c, day)
		expectPastDue(w, c, 0)
		w.Sleep(c, 30*day)
		expectPastDue(w, c, 900)
		if _, err := Cancel.Call(c, "bob", holdfast.None); err != nil {
			w.Fatalf("cancel: %v", err)
		}
		w.Sleep(c, start.AddDate(0, 13, 0).Sub(w.Now()))
		expectPastDue(w, c, 0)
	})
	expectNotices(w, "ada", statusPaid, "Jan30 Feb28 Mar30 Apr30 May30 Jun30 Jul30 Aug30 Sep30 Oct30 Nov30 Dec30 Jan30 Feb29")
	expectNotices(w, "bob", statusPastDue, "Jan30 Feb2 Feb28 Mar3 Mar6")
	expectNotices(w, "bob", statusPaid, "Feb3")
	expectNotices(w, "bob", statusWrittenOff, "Mar9")
}

func TestEachOfThirteenMonthsIsBilledOnce(t *testing.T) {
	holdfasttest.Run(t, service, thirteenMonths, holdfasttest.StartAt(start), holdfasttest.AllFaults())
}

func TestClusterBillsTheSameMonths(t *testing.T) {
	holdfasttest.Run(t, service, thirteenMonths, holdfasttest.StartAt(start), holdfasttest.AllFaults(), holdfasttest.Nodes(3), holdfasttest.Seeds(3))
}

func TestUnpaidInvoiceIsWrittenOffAfterNineDays(t *testing.T) {
	holdfasttest.Run(t, service, func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) { signUp(w, c, "bob", "expired") })
		expectNotices(w, "bob", statusWrittenOff, "Feb8")
	}, holdfasttest.StartAt(start), holdfasttest.Patience(10*day))
}

func TestCustomerIsErasedDuringDunning(t *testing.T) {
	world := func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			c = w.UntilAnswered(c)
			signUp(w, c, "bob", "expired")
			signUp(w, c, "eve", "expired")
			w.Sleep(c, 4*day)
			expectPastDue(w, c, 1800)
			var notice string
			for entry := range Inbox.Follow(c, "bob", "") {
				notice = entry.ID
				break
			}
			if err := Forget(c, "bob"); err != nil {
				w.Fatalf("forget: %v", err)
			}
			expectPastDue(w, c, 900)
			if err := Paid.Submit(c, "bob-2027-01", holdfast.None); !errors.Is(err, holdfast.ErrErased) {
				w.Fatalf("pay: got %v, want ErrErased", err)
			}
			for entry, err := range Inbox.Follow(c, "bob", notice) {
				if !entry.Reset {
					w.Fatalf("got %v, %v; want a reset of the inbox", entry, err)
				}
				break
			}
			w.Sleep(c, 40*day)
			if exists, err := Subs.Exists(c, "bob"); exists || err != nil {
				w.Fatalf("got %v, %v; want no subscription", exists, err)
			}
		})
		expectNotices(w, "bob", statusPastDue, "")
		expectNotices(w, "bob", statusWrittenOff, "")
		expectNotices(w, "eve", statusWrittenOff, "Feb8 Mar9")
	}
	holdfasttest.Run(t, service, world, holdfasttest.StartAt(start), holdfasttest.AllFaults())
	holdfasttest.Run(t, service, world, holdfasttest.StartAt(start), holdfasttest.AllFaults(), holdfasttest.Nodes(3), holdfasttest.Seeds(3))
}

func TestOnlyACancelledSubscriptionGetsANewDay(t *testing.T) {
	holdfasttest.Run(t, service, func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			signUp(w, c, "ada", "visa")
			signUp(w, c, "bob", "visa")
			if _, err := Cancel.Call(c, "bob", holdfast.None); err != nil {
				w.Fatalf("cancel: %v", err)
			}
			w.Sleep(c, 2*day)
			signUp(w, c, "ada", "amex")
			signUp(w, c, "bob", "amex")
			w.Sleep(c, 40*day)
		})
		expectNotices(w, "ada", statusPaid, "Jan30 Feb28")
		expectNotices(w, "bob", statusPaid, "Jan30 Feb1 Mar1")
	}, holdfasttest.StartAt(start), holdfasttest.Seeds(1))
}

func TestFailedPaymentSettlesNoInvoice(t *testing.T) {
	holdfasttest.Once(t, service, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		signUp(w, c, "bob", "expired")
		report := func(eventType string, owed int64) {
			if err := Reported.Submit(c, "bob-2027-01", PartnerEvent{eventType}); err != nil {
				t.Fatal(err)
			}
			w.Sleep(c, day)
			expectPastDue(w, c, owed)
		}
		report("invoice.payment_failed", 900)
		report("invoice.paid", 0)
	}, holdfasttest.StartAt(start))
}
