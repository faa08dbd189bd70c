package engine

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// recallSchedule makes the schedule of an ended run a caller of the run that a restart's record begins, so that its
// overlap policy sees that run. An open run still has its callers. Only the id tells the schedule, which may not exist.
func (p *Partition) recallSchedule(r *msg.Record, i *instance) {
	schedule, ok := msg.ScheduleOf(i.ref)
	if !ok || !i.workflow().Status.Ended() || p.kinds[schedule.Kind] == nil {
		return
	}

	partition := p.partitionOf(schedule, "")
	notice := &msg.Message{Kind: msg.MessageSend, Sender: i.ref, Target: schedule, Handler: msg.HandlerRestarted, Payload: msg.Payload{Body: []byte(i.ref.Key)}}
	p.channels.Send(r, notice, partition)
	r.Workflow.Callers = append(slices.Clip(r.Workflow.Callers), msg.ReplyTo{Origin: partition, Target: schedule, Step: msg.ScheduleStep(i.ref.Key)})
}
