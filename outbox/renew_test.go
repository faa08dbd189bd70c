//go:build integration

package outbox_test

import "testing"

func TestRenewingRowStartsARunOrIsADeadLetter(t *testing.T) {
	r := newRig(t, welcome, false)
	r.start()
	r.do("PUT sources/signups", `{"from":"db/signups","to":"workflow/welcome","on_conflict":"renew"}`)
	r.do("POST workflows/welcome/all?delay=1h", `{"Name":"ada"}`)
	r.add("ada")
	r.await("sources/signups", `"taken":0,"dead_letters":1`)
	r.do("POST workflows/welcome/all/cancel", "")
	r.do("POST sources/signups/redeliver", "")
	r.wantEnrolled("ada")
	r.await("workflows/welcome/all", `"completed"`)
	r.add("ada")
	r.wantEnrolled("ada", "ada")
	r.do("POST sources/signups/seek", `{"to":"oldest"}`)
	r.await("sources/signups", `"taken":4,"dead_letters":0`)
	r.await("workflows/welcome/all", `"run_count":3`)
}
