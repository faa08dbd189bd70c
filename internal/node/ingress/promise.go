package ingress

import (
	"context"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// promiseWait is how long checkPromise waits for the run. A run that can answer needs far
// less. A run that is parked, or waits for its next attempt, cannot; its promise then
// accepts the value without a check.
const promiseWait = time.Second

// checkPromise returns an error if the run that made a promise cannot decode its value.
// Only the code of the run knows the type.
func (i *Ingress) checkPromise(ctx context.Context, r *msg.Request) *msg.Error {
	ctx, cancel := context.WithTimeout(ctx, promiseWait)
	defer cancel()
	question := &msg.Request{
		Operation: msg.OperationCall, Mode: msg.ModeQuery, Target: r.Target, Handler: msg.HandlerPromise, Payload: r.Payload,
		Headers: []msg.Header{{Name: msg.HeaderStep, Value: fmt.Sprint(r.Promise.Step)}}, Traceparent: r.Traceparent,
	}
	if r.Exact {
		question.Headers = append(question.Headers, msg.Header{Name: msg.HeaderExact})
	}
	reply := i.sendAndWait(ctx, question)
	if reply.Err != nil && reply.Err.Code == msg.CodeInvalidArgument {
		return reply.Err
	}
	return nil
}
