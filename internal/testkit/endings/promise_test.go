//go:build integration

package endings

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
)

func TestAnswerForALostRunDoesNotReachANewOne(t *testing.T) {
	inSite(t, func(s *site) {
		asked := make(chan holdfast.PromiseRef[string], 2)
		approval := holdfast.NewWorkflow[void, string]("approval")
		s.serve(approval.Handle(func(ctx flow, _ void) (string, error) {
			answer := holdfast.NewPromise[string](ctx)
			_, err := holdfast.Step(ctx, "ask", func(context.Context) (void, error) {
				asked <- answer.Ref()
				return void{}, nil
			})
			if err != nil {
				return "", err
			}
			return answer.Await(ctx)
		}))
		s.must(errorOf(approval.Submit(s.c, "1", void{})))
		lost := <-asked
		s.must(s.stop())
		s.store = memory.New(memory.Config{Identity: host.Identity{Partitions: 4}}) // the backup is from before the run
		s.start()
		s.must(errorOf(approval.Submit(s.c, "1", void{})))
		present := <-asked
		synctest.Wait()
		if err := lost.Resolve(s.c, "lost"); !errors.Is(err, holdfast.ErrConflict) {
			s.Errorf("got %v for the lost promise, want a conflict", err)
		}
		s.must(present.Resolve(s.c, "present"))
		if got, err := approval.Call(s.c, "1", void{}); got != "present" {
			s.Errorf("got %q, %v, want the answer to the present promise", got, err)
		}
	})
}
