package raft

import (
	"encoding/json"
	"os"
	"path/filepath"
	"sync"

	"github.com/holdfast-io/holdfast/replica"
)

// roster has the format that each member has named last, also before a restart of this replica. It is safe for concurrent use.
type roster struct {
	dir string

	mutex   sync.Mutex
	knows   map[replica.ID]int // see report.Knows
	unsaved bool
}

// loadRoster returns an empty roster if its file is missing or damaged: the members then have to answer again.
func loadRoster(dir string) *roster {
	r := &roster{dir: dir}
	if text, err := os.ReadFile(filepath.Join(dir, rosterName)); err != nil || json.Unmarshal(text, &r.knows) != nil || r.knows == nil {
		r.knows = map[replica.ID]int{}
	}
	return r
}

// last returns the format of a member, or 0 if it has never answered.
func (r *roster) last(id replica.ID) int {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	return r.knows[id]
}

// note records an answer. After an error, the next call writes the file again.
func (r *roster) note(id replica.ID, answer report) error {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	knows := max(answer.Knows, 1)
	if answer.silent || (knows == r.knows[id] && !r.unsaved) {
		return nil
	}

	r.knows[id] = knows
	text, _ := json.Marshal(r.knows) // numbers have a JSON form
	err := replaceFile(r.dir, newRosterName, rosterName, text)
	r.unsaved = err != nil
	return err
}
