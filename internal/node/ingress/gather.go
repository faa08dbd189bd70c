package ingress

import (
	"sort"
	"strings"
	"sync/atomic"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/engine/deadletter"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// gathering merges the replies of all partitions into one.
type gathering struct {
	missing atomic.Int32 // number of replies
	replies []msg.Reply  // by partition
	merge   func([]msg.Reply) msg.Reply
	waiter  msg.Waiter
	all     []*gatherer // by partition
	share   int         // the entries that a partition has to list if it has them; see shareOf
}

// gatherer waits for the reply of one partition. A partition may return a list in
// several parts.
type gatherer struct {
	*gathering
	partition int
	answered  atomic.Bool
	request   msg.Request
	again     func(*msg.Request) // sends a request to the partition
	keys      []string           // of the previous parts
	workflows []*msg.Workflow
	parked    []msg.Parked
	counted   *view.Page // the totals of a view so far
}

var _ msg.Waiter = (*gatherer)(nil)

// Answer implements msg.Waiter.
func (g *gatherer) Answer(r msg.Reply) {
	if g.request.Operation == msg.OperationFind && r.Err == nil && g.countOn(&r) {
		return
	}
	r.Keys, r.Workflows, r.Parked = append(g.keys, r.Keys...), append(g.workflows, r.Workflows...), append(g.parked, r.Parked...)
	if r.More != "" && len(r.Keys) < g.share {
		g.continueAfter(r.More, &r)
		return
	}
	g.replies[g.partition] = r
	g.answered.Store(true)
	if g.missing.Add(-1) > 0 {
		return
	}
	if merged := g.merge(g.replies); !g.askBeyondShares(&merged, g.request.Limit) {
		g.waiter.Answer(merged)
	}
}

// continueAfter keeps the parts of a list so far, and asks the partition for the rest.
func (g *gatherer) continueAfter(key string, sofar *msg.Reply) {
	g.keys, g.workflows, g.parked = sofar.Keys, sofar.Workflows, sofar.Parked
	rest := g.request
	rest.After, rest.Limit = key, g.request.Limit-len(sofar.Keys)
	g.again(&rest)
}

// shareSlack is added to twice the mean share of a partition, so that few pages need a second round.
const shareSlack = 4

// shareOf returns the limit with which each partition is asked first. Keys are spread by their hash, so a whole page
// from each partition would be read only to be dropped.
func shareOf(r *msg.Request, partitions int) int {
	if r.Operation != msg.OperationList || partitions <= 2 {
		return r.Limit
	}
	return min(r.Limit, r.Limit/(partitions/2)+shareSlack)
}

// askBeyondShares asks the partitions that may have further keys of a page for all of those, and reports whether
// there are any. It does so once.
func (g *gathering) askBeyondShares(page *msg.Reply, limit int) bool {
	if g.share == limit || page.Err != nil {
		return false
	}
	var short []*gatherer
	for p, one := range g.all {
		keys := g.replies[p].Keys
		if len(keys) >= g.share && (len(page.Keys) < limit || keys[len(keys)-1] < page.Keys[limit-1]) {
			short = append(short, one)
		}
	}
	g.share = limit
	g.missing.Store(int32(len(short)))
	for _, one := range short {
		sofar := &g.replies[one.partition]
		one.answered.Store(false)
		one.continueAfter(sofar.Keys[len(sofar.Keys)-1], sofar)
	}
	return len(short) > 0
}

// firstError returns the error of the first partition that has one.
func firstError(replies []msg.Reply) *msg.Error {
	for p := range replies {
		if err := replies[p].Err; err != nil {
			return err
		}
	}
	return nil
}

// mergeKeys merges lists of keys, with the workflow of each key if the kind is a
// workflow. It returns the first keys in order, up to the limit.
func mergeKeys(replies []msg.Reply, limit int) msg.Reply {
	if err := firstError(replies); err != nil {
		return msg.Reply{Err: err}
	}
	var all byKey
	for p := range replies {
		all.Keys = append(all.Keys, replies[p].Keys...)
		all.Workflows = append(all.Workflows, replies[p].Workflows...)
		all.Parked = append(all.Parked, replies[p].Parked...)
	}
	invariant.Check(len(all.Workflows) == 0 || len(all.Workflows) == len(all.Keys),
		"a list has %d keys and %d workflows", len(all.Keys), len(all.Workflows))
	sort.Sort(&all)
	n := min(len(all.Keys), limit)
	return msg.Reply{Found: true, Keys: all.Keys[:n], Workflows: all.Workflows[:min(len(all.Workflows), n)], Parked: all.Parked}
}

// byKey sorts the keys of a reply, and its workflows with them.
type byKey msg.Reply

func (l *byKey) Len() int           { return len(l.Keys) }
func (l *byKey) Less(i, j int) bool { return l.Keys[i] < l.Keys[j] }

func (l *byKey) Swap(i, j int) {
	l.Keys[i], l.Keys[j] = l.Keys[j], l.Keys[i]
	if len(l.Workflows) > 0 {
		l.Workflows[i], l.Workflows[j] = l.Workflows[j], l.Workflows[i]
	}
}

// mergePlaces merges lists of parked entities, dead letters or locks. It returns the
// first entries in the order of their places, up to the limit; 0 means no limit.
func mergePlaces(replies []msg.Reply, limit int) msg.Reply {
	if err := firstError(replies); err != nil {
		return msg.Reply{Err: err}
	}
	all := msg.Reply{Found: true}
	for p := range replies {
		all.Parked = append(all.Parked, replies[p].Parked...)
		all.DeadLetters = append(all.DeadLetters, replies[p].DeadLetters...)
		all.Locks = append(all.Locks, replies[p].Locks...)
	}
	sorting.Slice(all.Parked, func(a, b msg.Parked) int { return strings.Compare(a.Place(), b.Place()) })
	sorting.Slice(all.DeadLetters, func(a, b msg.DeadLetter) int { return strings.Compare(a.Place(), b.Place()) })
	sorting.Slice(all.Locks, func(a, b msg.Lock) int { return strings.Compare(a.Place(), b.Place()) })
	if limit > 0 {
		all.Locks = all.Locks[:min(len(all.Locks), limit)]
		all.Parked = all.Parked[:min(len(all.Parked), limit)]
	}
	page := deadletter.Page{Limit: limit}
	for n := range all.DeadLetters {
		if !page.Add(&all.DeadLetters[n]) {
			break
		}
	}
	all.DeadLetters = page.Letters
	return all
}

// chooseSuccess returns the reply of the partition that has processed the request. If
// none has, it prefers any other error to not_found.
func chooseSuccess(replies []msg.Reply) msg.Reply {
	best := replies[0]
	for _, reply := range replies {
		if reply.Err == nil || reply.Status != msg.StatusUnknown {
			return reply
		}
		if reply.Err.Code != msg.CodeNotFound {
			best = reply
		}
	}
	return best
}
