package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// A request resumes the compactions of a cluster for about half a minute, in which a node restarts or its log groups move.
const (
	resumePause = time.Second
	resumesMax  = 30
)

// serveCompact serves /v1/compact.
func (h *Handler) serveCompact(w http.ResponseWriter, r *http.Request) int {
	if r.Method == http.MethodGet {
		return h.serveCompactionStatus(w, r)
	}
	if r.Method != http.MethodPost {
		return refuseMethod(w, r, "GET, POST")
	}
	query, err := parameters(r, "resume")
	if err != nil {
		return writeError(w, err)
	}
	resume, err := boolean(query, "resume")
	if err != nil {
		return writeError(w, err)
	}
	name := ""
	if resume {
		name = answer.CompactResume
	}
	add := func(total, one *answer.Compaction) {
		total.BeforeBytes += one.BeforeBytes
		total.AfterBytes += one.AfterBytes
	}
	total, err := sumOfGroups(h, r, name, add)
	if err == nil && resume && h.groupCount() > 1 {
		total, err = sumOfGroups(h, r, name, add) // a later log group may have told an earlier one of an erasure
	}
	if cluster, err := h.cluster(); err == nil {
		total.BucketKeepMS = cmp.Or(cluster.Status().Files, new(answer.ClusterFiles)).KeepMS
	}
	return writeSum(w, total, err)
}

func (h *Handler) serveCompactionStatus(w http.ResponseWriter, r *http.Request) int {
	if _, err := parameters(r); err != nil {
		return writeError(w, err)
	}
	total, err := sumOfGroups(h, r, answer.CompactStatus, func(total, one *answer.CompactionStatus) {
		total.PendingSeconds, total.Steps = max(total.PendingSeconds, one.PendingSeconds), append(total.Steps, one.Steps...)
	})
	return writeSum(w, total, err)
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

func writeSum(w http.ResponseWriter, total any, err *msg.Error) int {
	if err != nil {
		return writeError(w, err)
	}
	text, _ := answer.Encode(total) // texts and numbers have a JSON form
	return writeJSON(w, http.StatusOK, text)
}

// resumeCompaction resumes a compaction as long as its reply advises that, and counts the attempts.
func resumeCompaction(ctx context.Context, reply msg.Reply, resumes *int, ask func(name string) msg.Reply) msg.Reply {
	for reply.Err != nil && strings.Contains(reply.Err.Message, "--resume") && *resumes < resumesMax && retry.Sleep(ctx, resumePause) {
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
