package translate

import (
	"strings"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate/pending"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// addHeartbeats adds the last heartbeat to each activity of a list that has sent one.
func addHeartbeats(list *pending.List) {
	add := func(s *client.PendingStep) {
		if s != nil {
			s.Heartbeat = heartbeatOf(list.Tasks[msg.StepNumber(s.Step)].Beat)
		}
	}
	for n := range list.Steps {
		add(&list.Steps[n])
	}
	if list.Notable != nil {
		add(list.Notable.Failing)
		add(list.Notable.Quietest)
	}
}

func heartbeatOf(b *msg.Beat) *client.StepHeartbeat {
	if b == nil {
		return nil
	}
	shown := new(client.StepHeartbeat)
	if b.Bytes > len(b.Detail.Body) {
		shown.Detail = answer.AppendString(nil, strings.ToValidUTF8(string(b.Detail.Body), "")+"…")
		shown.DetailBytes = uint64(b.Bytes)
	} else {
		shown.Detail = valueOf(b.Detail)
	}
	if b.Changed > 0 {
		shown.ChangedAt = b.Changed.Std()
	}
	return shown
}
