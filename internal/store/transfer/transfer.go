package transfer

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Config describes a transfer.
type Config struct {
	Source, Target host.Site
	Partitions     int        // of the target; default those of the source
	Groups         int        // of the target; default 16, or one for each partition if they are fewer
	Kinds          []msg.Kind // of the program; other kinds keep their affinity

	// Keys decrypt the source and encrypt the target. They may be nil.
	Keys *keyring.Ring

	// Amend returns changes of an entity, which the target gets with it. It may be nil.
	Amend func(msg.Ref, *msg.Snapshot) ([]msg.Change, error)

	// Restored is the time of the source's last restore, or 0. The target records it, because no server may have done so yet.
	Restored msg.Time

	// Progress is called with the number of partitions that a phase has done. It may be nil.
	Progress func(phase string, done, all int)

	rehearses bool // see FromDirectory

	// Tests set these.
	open                rows.Open // default lsm
	rowBytes, heldBytes int       // see repartition.Target
}

// groupsDefault is the number of log groups of a new cluster.
const groupsDefault = 16

// Report describes a finished transfer.
type Report struct {
	From       string `json:"from"`
	To         string `json:"to"`
	Partitions int    `json:"partitions"`
	Groups     int    `json:"groups"`
	// Repeated means that an earlier attempt has copied the data. The fields below are zero then.
	Repeated   bool     `json:"repeated"`
	PlacedAnew bool     `json:"placed_anew"`
	Changed    []string `json:"changed_affinities,omitempty"` // kinds
	Entities   int      `json:"entities"`
	Workflows  int      `json:"running_workflows"`
	Bytes      int64    `json:"bytes"` // of the files with rows
}

// Run performs a transfer, or the rest of an interrupted one.
func Run(ctx context.Context, c Config) (Report, error) {
	if c.Progress == nil {
		c.Progress = func(string, int, int) {}
	}
	r := Report{From: c.Source.Name(), To: c.Target.Name()}
	source, err := c.Source.Transfer(ctx)
	if err != nil {
		return r, fmt.Errorf("read %s: %w", r.From, err)
	}
	target, err := c.Target.Transfer(ctx)
	if err != nil {
		return r, fmt.Errorf("read %s: %w", r.To, err)
	}
	if r.Repeated = source.Stage == host.StageMoved && source.ID == target.ID; r.Repeated {
		err = c.checkRepeat(target)
	} else if err = c.check(source, target); err == nil {
		target, err = c.copy(ctx, &r)
	}
	r.Partitions, r.Groups = target.Partitions, target.Groups
	if err != nil || target.Stage == host.StageLive {
		return r, err
	}
	if err := c.Target.Finish(ctx, target); err != nil {
		return r, fmt.Errorf("open %s for servers: %w; repeat the command", r.To, err)
	}
	return r, nil
}

// check returns an error unless a transfer may begin between sites with these entries.
func (c *Config) check(source, target host.Transfer) error {
	from, to := c.Source.Name(), c.Target.Name()
	switch {
	case source.Stage == host.StageEmpty:
		return fmt.Errorf("%s has no data: name the directory or database that your servers have used", from)
	case source.Stage != host.StageLive:
		return fmt.Errorf("%s: %w", from, source.Refuse())
	case target.Accepts(from):
		return nil
	case target.Stage == host.StageIncoming:
		return fmt.Errorf("%s has an unfinished transfer from %s: repeat that one, or choose another directory or schema", to, target.Peer)
	}
	return fmt.Errorf("%s is not empty: choose a new directory, database or schema (?schema=NAME)", to)
}

// checkRepeat returns an error if the data was copied with other numbers than are wanted now.
func (c *Config) checkRepeat(t host.Transfer) error {
	if cmp.Or(c.Partitions, t.Partitions) == t.Partitions && cmp.Or(c.Groups, t.Groups) == t.Groups {
		return nil
	}
	return fmt.Errorf("the data was already copied to %d partitions in %d log groups: repeat the command with these numbers", t.Partitions, t.Groups)
}

// copy writes the data to the target and retires the source. It returns the entry of the target.
func (c *Config) copy(ctx context.Context, r *Report) (t host.Transfer, err error) {
	source, err := openSite(ctx, c, c.Source, storeBytes)
	if err != nil {
		err = fmt.Errorf("read %s: %w", r.From, err)
	} else {
		t, err = copyFrom(ctx, c, source, r)
	}
	if err = source.close(err); err != nil {
		return t, err
	}
	if c.rehearses {
		return t, errRehearsed
	}
	moved := t
	moved.Stage, moved.Peer = host.StageMoved, r.To
	if err := c.Source.Retire(ctx, moved); err != nil {
		return t, fmt.Errorf("mark %s as moved: %w; repeat the command", r.From, err)
	}
	return t, nil
}

// copyFrom writes the data of an open source to the target, and verifies it.
func copyFrom(ctx context.Context, c *Config, source *site, r *Report) (t host.Transfer, err error) {
	old, reader, err := load(ctx, c, source, func(done, all int) { c.Progress("reading", done, all) })
	if err != nil {
		return t, fmt.Errorf("read %s: %w", r.From, err)
	}
	for n, p := range old {
		if err := amend(c, p, msg.Partition(n)); err != nil {
			return t, fmt.Errorf("read %s: %w", r.From, err)
		}
		s := p.Stats()
		r.Entities, r.Workflows = r.Entities+s.Entities, r.Workflows+s.Workflows
	}
	if c.Restored != 0 {
		recordRestore(old, c.Restored)
	}
	t = host.Transfer{Stage: host.StageIncoming, ID: rand.Text(), Peer: r.From, Partitions: cmp.Or(c.Partitions, len(old))}
	if t.Groups = cmp.Or(c.Groups, min(groupsDefault, t.Partitions)); t.Groups > t.Partitions {
		return t, fmt.Errorf("%d log groups for %d partitions: each group needs a partition", t.Groups, t.Partitions)
	}
	c.Progress("placing", 0, t.Partitions)
	return t, writeRows(ctx, c, t, old, reader, source.duty, r)
}

// recordRestore gives the first partition a restore, and its gap if it is new. The move merges those of all partitions.
func recordRestore(old []*engine.Partition, at msg.Time) {
	rules := old[0].Tables().Rules
	if at > msg.NewFieldLog(rules.Values()).RestoredAt() {
		gap := msg.Gap{To: at}
		for _, p := range old {
			gap.From = max(gap.From, p.Tables().Time)
		}
		old[0].SetGaps(old[0].Expiry().Gaps.With(gap))
	}

	rule := msg.RestoreRule(at)
	rules.Set(rule.Kind, rule)
}

func (r *Report) explainWrite(err error) error {
	if err != nil {
		return fmt.Errorf("write %s: %w; the source is unchanged", r.To, err)
	}
	return nil
}
