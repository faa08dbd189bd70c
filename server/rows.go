package server

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/node/shortage"
	"github.com/holdfast-io/holdfast/internal/store/lsm"
)

// memoryMin is the lowest Config.Memory. Smaller numbers are mistakes in the unit.
const memoryMin = 1 << 20

// The parts of Config.Memory, in percent. The rest is for requests in progress, and the log.
const (
	rowsPercent  = 40
	storePercent = 25
	runsPercent  = 10 // workflows that are between two turns
)

const (
	// storeBytesMax bounds the cache of the store. The page cache of the system has more of its files.
	storeBytesMax = 1 << 30
	// memoryDefault is Config.Memory if the limit of the process is not known.
	memoryDefault = 4 << 30
	// groupsDefault is the number of log groups of most clusters.
	groupsDefault = 16
)

// stores has the stores of a server's log groups. Its functions keep their types out of Server: see
// docs/design/code-structure.md#public-types-hide-the-engine.
type stores struct {
	bytes int64 // Config.Memory, as far as the limit of the process allows
	rows  node.Rows
	stats func() lsm.Stats
	close func() error

	// readFault is that of the data directory, or nil. It is set before the metrics watch the node.
	readFault func() error

	runsBytes int
}

// memoryFor returns the memory for state in a process with a limit, which may be zero.
func (c *Config) memoryFor(limit shortage.Limit) (bytes int64, err error) {
	switch most := limit.Bytes - limit.Bytes/3; { // with more, rows and their cache alone would come close to a shortage
	case limit.Bytes == 0 || c.Memory <= most:
		return cmp.Or(c.Memory, limit.Bytes/2, memoryDefault), nil
	case c.Memory > limit.Bytes:
		return 0, fmt.Errorf("%w: Config.Memory (--memory) exceeds the limit of the process: it is %d MiB, and %s allows %d MiB; set at most %dMiB, or raise that limit",
			ErrInvalid, c.Memory>>20, limit.Source, limit.Bytes>>20, most>>20)
	default:
		c.Logger.Warn("--memory is more than two thirds of the limit of the process, so only those are used: lower it, or raise the limit",
			"memory_bytes", c.Memory, "limit_bytes", limit.Bytes, "limit", limit.Source)
		return most, nil
	}
}

// openStores divides the memory of a server.
func openStores(c *Config, memory *shortage.Watch, keys *keyring.Ring) (stores, error) {
	bytes, err := c.memoryFor(memory.Status().Limit)
	if err != nil {
		return stores{}, err
	}

	groups := 1
	if c.Cluster != "" {
		groups = cmp.Or(c.Groups, groupsDefault)
	}
	shared := lsm.New(lsm.Config{
		Bytes: int(min(bytes/100*storePercent, storeBytesMax)), Stores: groups, Keys: keys, Logger: c.Logger, Local: c.Cluster == "",
	})

	budget := node.NewBudget(bytes/100*rowsPercent, c.Memory > 0)
	budget.Memory = memory
	budget.Changed = func(short bool, used int64) {
		facts := []any{"used_bytes", used, "limit_bytes", budget.Limit(), "limit", "--memory"}
		if short {
			c.Logger.Error("short of memory: new work is refused while too much state is in use; raise --memory", facts...)
		} else {
			c.Logger.Info("memory is free again: new work is accepted", facts...)
		}
	}

	return stores{
		bytes: bytes, rows: node.Rows{Open: shared.Open, Budget: budget, Fault: shared.Fault},
		stats: shared.Stats, close: shared.Close, runsBytes: int(min(bytes/100*runsPercent, math.MaxInt32)),
	}, nil
}

// Files passes on the files of the host; see host.FilesOf.
func (h watchedHost) Files() host.Files { return watchedFiles{host.FilesOf(h.Host), h} }

type watchedFiles struct {
	host.Files
	of watchedHost
}

// UnwrapReads lets a store read into its own buffers.
func (f watchedFiles) UnwrapReads() host.Files { return f.Files }

// Publish implements host.Files.
func (f watchedFiles) Publish(m host.Manifest) error {
	err := f.Files.Publish(m)
	if err == nil {
		f.of.published.Store(time.Now().UnixNano())
	}
	return err
}
