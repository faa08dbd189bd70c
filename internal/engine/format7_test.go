package engine

import (
	"encoding/json"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/goldentest"
)

// useFormat7 gives a rig of newRowsRig the time, the log and the rows that such a rig had in release 0.10.0, with the
// rules of format 7. They have no expiry, and no index of open work. The caller restarts the rig.
func (r *rig) useFormat7(name string) {
	r.t.Helper()
	var stored struct {
		Now         msg.Time
		Invocations uint64
		Log         [][]byte
		Rows        [][2][]byte
	}
	if err := json.Unmarshal(goldentest.Read(r.t, "0.10.0/small/partition-"+name+"-format7.json"), &stored); err != nil {
		r.t.Fatal(err)
	}

	r.now, r.invocations, r.log = stored.Now, stored.Invocations, nil
	for n, record := range stored.Log {
		r.log = append(r.log, logged{index: msg.Index(n + 1), bytes: record})
	}

	var changes []rows.Change
	for _, row := range stored.Rows {
		changes = append(changes, rows.Change{Key: string(row[0]), Value: row[1]})
	}
	r.disks[0].Memory = rows.Memory{}
	if err := r.disks[0].Memory.Write(changes); err != nil {
		r.t.Fatal(err)
	}
}
