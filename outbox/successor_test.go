//go:build integration

package outbox_test

import (
	"testing"
	"time"

	driver "github.com/holdfast-io/holdfast/internal/frontend/outbox"
	"github.com/holdfast-io/holdfast/internal/program/broker"
)

// Method: a reader gets a batch that no source takes, as when the source is deleted during its read.
func TestRowsThatAnEarlierSourceHasNotTakenAreNoRepeats(t *testing.T) {
	for name, succeed := range map[string]func(*rig) string{
		"deleted": func(r *rig) string {
			r.do("DELETE sources/signups?force=true", "")
			r.crash() // the code declares the source again
			return "signups"
		},
		"paused": func(r *rig) string {
			r.do("PUT sources/next", `{"from":"db/signups","to":"workflow/welcome"}`)
			return "next"
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, welcome, false)
			r.add("ada")
			r.start()
			r.await("sources/signups", `"taken":1,`)
			r.do("POST sources/signups/pause", "")
			r.add("ada", "ada")
			r.readInVain()
			r.await("sources/"+succeed(r), `"taken":1,"dead_letters":2`)
		})
	}
}

func TestDeclaredSourceRepeatsNoRowAfterItsDeletion(t *testing.T) {
	r := newRig(t, enrol, false)
	r.add("ada")
	r.start()
	r.wantEnrolled("ada")

	r.do("DELETE sources/signups", "")
	r.add("bob")
	r.crash() // the code declares the source again
	r.await("entities/register/all", "bob")
	r.wantEnrolled("ada", "bob")
}

// readInVain reads all rows without a source, and leaves the topic without an owner.
func (r *rig) readInVain() {
	ctx := r.T.Context()
	conn, err := driver.Open(broker.Config{URL: r.url})
	must(r.T, err)
	defer conn.Close()
	bounds, err := conn.Bounds(ctx, "signups", time.Time{})
	must(r.T, err)
	r.execute(handOver)
	reader, err := conn.OpenReader(ctx, "earlier", "signups", broker.Position{ID: bounds.ID, Next: bounds.First})
	must(r.T, err)
	defer reader.Close()
	_, err = reader.Read(ctx, 10, 1<<20)
	must(r.T, err)
	r.execute(handOver)
}
