package outbox_test

import (
	"testing"
)

// lock returns the commit of a transaction that has run a statement.
func (r *rig) lock(statement string) (commit func() error) {
	r.Helper()
	tx := r.begin()
	_, err := tx.ExecContext(r.Context(), statement)
	must(r.T, err)
	return tx.Commit
}

func TestLockedUnreadRowsKeepTheirPlaceAndDelayNone(t *testing.T) {
	directAndPooled(t, enrol, func(r *rig) {
		r.add("a", "changed", "deleted", "shared", "b")
		commit := r.lock(`UPDATE holdfast_outbox SET value = NULL WHERE id = 2; DELETE FROM holdfast_outbox WHERE id = 3;
			SELECT FROM holdfast_outbox WHERE id = 4 FOR SHARE`)
		r.start()
		r.add("c")
		r.wantEnrolled("a", "changed", "deleted", "shared", "b", "c")
		r.sweep("SELECT passed_position FROM holdfast_outbox_topics WHERE topic = 'signups'", 6)
		must(r.T, commit())
		r.sweep("SELECT count(copy_of) FROM holdfast_outbox", 0)
		if rows, values := r.count("SELECT count(*) FROM holdfast_outbox"), r.count("SELECT count(value) FROM holdfast_outbox"); rows != 6 || values != 5 {
			r.Errorf("got %d rows with %d values, want 6 with 5: the update stays, and its copy is gone", rows, values)
		}
		r.add("d")
		r.wantEnrolled("a", "changed", "deleted", "shared", "b", "c", "d")
	})
}
