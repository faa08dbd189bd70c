package live

import (
	"cmp"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"sync"

	"github.com/holdfast-io/holdfast/internal/base/openfiles"
	"github.com/holdfast-io/holdfast/internal/base/textfile"
	"github.com/holdfast-io/holdfast/replica"
)

// A key can be installed again on an empty disk, so it does not prove that a node still has its promises. A node
// therefore draws a name for its history when it begins one, and shows it in its certificate
// (docs/design/replicas.md#a-replica-votes-only-with-its-history).

// inherited names a history that has begun without a name, as in releases up to 0.5.0. It is never a new one.
const inherited = "inherited"

var errNewHistory = errors.New("it has its key, but has lost its data: it needs a new ID")

// histories has the name of the history with which each node was first met. It is safe for concurrent use.
type histories struct {
	own  string
	name string // of the file of known

	mu    sync.Mutex
	known map[replica.ID]string
}

// openHistories begins a new history if the node has no records and has never started in the directory.
func openHistories(dir string, self replica.ID, hasRecords bool) (*histories, error) {
	h := &histories{own: inherited, name: filepath.Join(dir, historiesName)}
	if started, err := openfiles.Exists(dir, peersName); err != nil {
		return nil, err
	} else if !started && !hasRecords {
		h.own = rand.Text()
		return h, h.bind(self, h.own)
	}
	text, err := textfile.Read(h.name)
	if err == nil {
		err = json.Unmarshal(text, &h.known)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read %s: %w", h.name, err)
	}
	if own := h.known[self]; own != "" {
		h.own = own
	}
	return h, nil
}

// bind durably binds an ID to a history, unless it has one. It returns errNewHistory if the node has begun another.
func (h *histories) bind(id replica.ID, history string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if first := h.known[id]; first != "" {
		if history != first && history != inherited {
			return fmt.Errorf("%v is rejected: %w", id, errNewHistory)
		}
		return nil
	}
	known := map[replica.ID]string{}
	maps.Copy(known, h.known)
	known[id] = history
	text, _ := json.MarshalIndent(known, "", "\t") // numbers and strings
	if err := writeFile(h.name, append(text, '\n'), os.Rename); err != nil {
		return fmt.Errorf("store the history of %v: %w", id, err)
	}
	h.known = known
	return nil
}

// checkHistory binds the history of a peer that has proved its key. Releases up to 0.5.0 show none, and
// clients make no promises. A peer that only looks like a client may become a member while it is connected,
// so its history is stored too.
func (p *peer) checkHistory(c *tls.Conn) error {
	history := c.ConnectionState().PeerCertificates[0].Subject.SerialNumber
	if p.client {
		return nil
	}
	err := p.network.histories.bind(p.id, cmp.Or(history, inherited))
	if _, joined := p.network.joined.Load(p.id); joined || !p.network.isListedClient(p.id) {
		return err
	}
	return nil
}
