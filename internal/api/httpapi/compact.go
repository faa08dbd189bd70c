package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// A request resumes the compactions of a cluster for about half a minute, in which a node restarts or its log groups move.
const (
	resumePause = time.Second
	resumesMax  = 30
)

func compactRoutes() []route {
	return labelled(RouteOperator, []route{
		{row: operations.Compact, summary: "Remove erased and deleted data from all files, and wait for that",
			takes: []object{flagParameter("resume", "Finish the last compaction, and begin no other")},
			gives: returns("The size of the state on disk, before and after", "Compaction"), serve: compact},
		{row: operations.CompactionStatus, summary: "Return the progress of compactions",
			gives: returns("The oldest pending erasure, and the present steps", "CompactionStatus"), serve: compactionStatus},
	})
}

func compact(c call) (any, *msg.Error) {
	resume, err := boolean(c.values, "resume")
	if err != nil {
		return nil, err
	}
	name := ""
	if resume {
		name = answer.CompactResume
	}
	add := func(total, one *answer.Compaction) {
		total.BeforeBytes += one.BeforeBytes
		total.AfterBytes += one.AfterBytes
	}
	total, err := sumOfGroups(c.Handler, c.r, name, add)
	if err == nil && resume && c.groupCount() > 1 {
		total, err = sumOfGroups(c.Handler, c.r, name, add) // a later log group may have told an earlier one of an erasure
	}
	if cluster, err := c.cluster(); err == nil {
		total.BucketKeepMS = cmp.Or(cluster.Status().Files, new(answer.ClusterFiles)).KeepMS
	}
	return total, err
}

func compactionStatus(c call) (any, *msg.Error) {
	return sumOfGroups(c.Handler, c.r, answer.CompactStatus, func(total, one *answer.CompactionStatus) {
		total.PendingSeconds = max(total.PendingSeconds, one.PendingSeconds)
		total.Steps = append(total.Steps, one.Steps...)
	})
}

// sumOfGroups asks the compactor of one log group after the other, and returns the sum of the answers. It goes on
// after an unfinished compaction, so that each log group has one to resume.
func sumOfGroups[T any](h *Handler, r *http.Request, name string, add func(total, one *T)) (total T, unfinished *msg.Error) {
	resumes := 0
	for group := 0; group < h.groupCount(); group++ { // the count is known once the first request is served
		ask := func(name string) msg.Reply {
			first := &msg.Survey{Partition: msg.Partition(group), Name: name}
			return h.door.Do(r.Context(), &msg.Request{Operation: msg.OperationCompact, Survey: first, Wait: true})
		}
		reply := ask(name)
		if h.groupCount() > 1 {
			reply = resumeCompaction(r.Context(), reply, &resumes, ask)
		}
		if reply.Err != nil && reply.Err.Code != msg.CodeConflict {
			return total, reply.Err
		}
		unfinished = cmp.Or(unfinished, reply.Err)
		var one T
		_ = json.Unmarshal(reply.Payload.Body, &one) // a node has encoded it
		add(&total, &one)
	}
	return total, unfinished
}

// resumeCompaction resumes a compaction as long as its reply advises that, and counts the attempts.
func resumeCompaction(ctx context.Context, reply msg.Reply, resumes *int, ask func(name string) msg.Reply) msg.Reply {
	for msg.IsCompactionPending(reply.Err) && *resumes < resumesMax && retry.Sleep(ctx, resumePause) {
		*resumes++
		reply = ask(answer.CompactResume)
	}
	return reply
}

func (h *Handler) groupCount() int {
	if cluster, err := h.cluster(); err == nil {
		return len(cluster.Status().Groups)
	}
	return 1
}
