//go:build integration

package endings

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: no work of a function begins or takes effect after its compensation.

// booking returns an activity that has its effect after a time, and ignores its context.
func (s *site) booking(takes time.Duration) func(context.Context, void) (string, error) {
	return func(context.Context, void) (string, error) {
		time.Sleep(takes)
		s.effect("book")
		return "room 7", nil
	}
}

// failBeside is a saga whose activity book runs in parallel with one that is refused.
func failBeside(ctx flow, _ void) (void, error) {
	ctx.OnFailure(noting("cancel flight", 2*time.Second))
	ctx.OnFailure(noting("cancel hotel", 0))
	_, err := holdfast.All(ctx, book.Start(ctx, void{}), refuse.Start(ctx, 100*time.Millisecond))
	return void{}, err
}

// bookOrUndo is a saga with one step.
func bookOrUndo(ctx flow, _ void) (void, error) {
	ctx.OnFailure(noting("undo", 0))
	return void{}, errorOf(book.Call(ctx, void{}))
}

func TestFailedRunBeginsNoFurtherAttempt(t *testing.T) {
	for name, takes := range map[string]time.Duration{"in its pause": 0, "while it runs": 500 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.serve(order.Handle(failBeside), book.Handle(func(ctx context.Context, _ void) (string, error) {
					if time.Sleep(takes); holdfast.AttemptFrom(ctx).Number == 1 {
						return "", errors.New("503")
					}
					s.effect("book")
					return "", nil
				}, holdfast.Retry{First: time.Second}))
				s.submit(order, "1", 4*time.Second)
				s.wantStatus(order, "1", "failed")
				s.wantEffects("cancel hotel, cancel flight")
			})
		})
	}
}

func TestStrandOfAFailedRunStartsNoStep(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(book.Handle(s.booking(0)), order.Handle(func(ctx flow, _ void) (void, error) {
			strand := holdfast.Go(ctx, func(ctx flow) (string, error) {
				for {
					_ = ctx.Sleep(time.Second) // correct in a run that is never cancelled
					book.Send(ctx, void{})
				}
			})
			ctx.OnFailure(noting("undo", 2*time.Second))
			ctx.OnFailure(func(ctx flow) error {
				if _, err := strand.Await(ctx); !errors.Is(err, holdfast.ErrCancelled) {
					s.Errorf("got %v from the strand, want it cancelled", err)
				}
				return nil
			})
			return void{}, errorOf(refuse.Call(ctx, 0))
		}))
		s.submit(order, "1", 0)
		s.wantEffects("undo")
		s.wantStatus(order, "1", "failed")
	})
}

func TestCompensationGetsTheResultOfAnAttemptThatWasRunning(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(book.Handle(func(ctx context.Context, _ void) (string, error) {
			time.Sleep(3 * time.Second)
			return "room 7", ctx.Err()
		}), order.Handle(func(ctx flow, _ void) (void, error) {
			hotel := holdfast.Go(ctx, func(ctx flow) (string, error) { return book.Call(ctx, void{}) })
			ctx.OnFailure(func(ctx flow) error {
				room, err := hotel.Await(ctx)
				return errors.Join(err, errorOf(note.Call(ctx, "cancel "+room)))
			})
			return void{}, errorOf(refuse.Call(ctx, time.Second))
		}))
		s.submit(order, "1", 0)
		s.wantEffects("cancel room 7")
	})
}

func TestFailedRunEndsTheContextOfALongAttempt(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(order.Handle(failBeside), book.Handle(func(ctx context.Context, _ void) (string, error) {
			<-ctx.Done()
			time.Sleep(2 * time.Second)
			s.effect("give up")
			return "", ctx.Err()
		}))
		s.submit(order, "1", 15*time.Second)
		s.wantStatus(order, "1", "failed")
		s.wantEffects("give up, cancel hotel, cancel flight")
	})
}

// bookBesideASleep is bookOrUndo with a wait that a cancellation ends at once.
func bookBesideASleep(ctx flow, _ void) (void, error) {
	ctx.OnFailure(noting("undo", 0))
	return void{}, errorOf(holdfast.Select(ctx, book.Start(ctx, void{}), ctx.Timer(time.Hour)))
}

func TestRefundDoesNotOvertakeTheChargeOfACancelledRun(t *testing.T) {
	queue := holdfast.NewQueue("partner")
	for name, serve := range map[string]func(s *site){
		"in the server": func(s *site) {
			s.serve(order.Handle(bookBesideASleep), book.Handle(s.booking(2500*time.Millisecond)))
		},
		"with a permit": func(s *site) {
			s.serve(order.Handle(bookBesideASleep), book.Handle(s.booking(2500*time.Millisecond)), book.InQueue(queue, nil),
				queue.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1}}))
		},
		"on a worker": func(s *site) {
			s.serve(order.Handle(bookBesideASleep), book.Handle(s.booking(2500*time.Millisecond), holdfast.Pool(pool)))
			s.startWorker()
		},
		"in a child without compensations": func(s *site) {
			s.serve(book.Handle(s.booking(2500*time.Millisecond)),
				child.Handle(func(ctx flow, _ void) (void, error) {
					return void{}, errorOf(holdfast.Select(ctx, book.Start(ctx, void{}), ctx.Timer(time.Hour)))
				}),
				order.Handle(func(ctx flow, _ void) (void, error) {
					ctx.OnFailure(noting("undo", 0))
					return child.Call(ctx, "c", void{})
				}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				serve(s)
				s.submit(order, "1", time.Second)
				s.must(order.Cancel(s.c, "1"))
				time.Sleep(2 * time.Second)
				s.wantStatus(order, "1", "cancelled")
				s.wantEffects("book, undo")
			})
		})
	}
}

func TestCancelledRunDoesNotWaitForAnAttemptThatHasNotBegun(t *testing.T) {
	for name, option := range map[string]holdfast.ActivityOption{"no room": holdfast.Concurrency(1), "no worker": holdfast.Pool(pool)} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.serve(order.Handle(bookOrUndo), book.Handle(func(ctx context.Context, _ void) (string, error) {
					<-ctx.Done()
					return "", ctx.Err()
				}, option, holdfast.HeartbeatTimeout(time.Hour)))
				s.submit(order, "1", time.Minute)
				s.submit(order, "2", time.Second)
				for _, id := range []string{"2", "1"} {
					s.must(order.Cancel(s.c, id))
					time.Sleep(time.Second)
					s.wantStatus(order, id, "cancelled")
				}
			})
		})
	}
}

func TestWaitForAnAttemptIsBoundedAndReported(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(order.Handle(bookOrUndo), book.Handle(s.booking(time.Minute)))
		s.submit(order, "1", time.Second)
		s.must(order.Cancel(s.c, "1"))
		time.Sleep(39 * time.Second)
		s.wantStatus(order, "1", "running")
		time.Sleep(2 * time.Second)
		s.wantStatus(order, "1", "cancelled")
		s.wantEffects("undo, book")
		if log := s.log.String(); !strings.Contains(log, "attempt 1 has not returned in time") {
			s.Errorf("got no warning in:\n%s", log)
		}
	})
}

func TestStoppedActivityIsNotRepeatedAfterACrash(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(order.Handle(bookOrUndo), book.Handle(s.booking(20*time.Second)))
		s.submit(order, "1", time.Second)
		s.must(order.Cancel(s.c, "1"))
		time.Sleep(time.Second)
		s.crash()
		s.wantEffects("book, undo")
		s.wantStatus(order, "1", "cancelled")
	})
}

func TestCancellationDoesNotEndTheWaitOfAFailedRun(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(order.Handle(failBeside), book.Handle(s.booking(5*time.Second)))
		s.submit(order, "1", time.Second)
		s.must(order.Cancel(s.c, "1"))
		s.wantEffects("book, cancel hotel, cancel flight")
	})
}

func TestFailedRunCancelsItsChildBeforeItCompensates(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(child.Handle(func(ctx flow, _ void) (void, error) {
			ctx.OnFailure(noting("child undoes", time.Second))
			return void{}, noting("book", 2*time.Second)(ctx)
		}), order.Handle(func(ctx flow, _ void) (void, error) {
			ctx.Cleanup(noting("clean up", 0))
			ctx.OnFailure(noting("undo", 5*time.Second))
			child.Start(ctx, "c", void{})
			return void{}, errorOf(refuse.Call(ctx, time.Second))
		}))
		s.submit(order, "1", 0)
		s.wantEffects("child undoes, undo, clean up")
	})
}

func TestLateCancellationDoesNotDropAStartUnseen(t *testing.T) {
	box := holdfast.NewEntity[int]("box")
	add := holdfast.NewUpdate[void, void](box, "add")
	abandon := holdfast.OnParentClose(holdfast.AbandonChild)
	for name, c := range map[string]struct {
		last            func(ctx flow)
		status, effects string
	}{
		"abandoned child": {func(ctx flow) { child.Start(ctx, "c", void{}, abandon) }, "cancelled", "book, undo"},
		"awaited at the end": {func(ctx flow) { child.Start(ctx, "c", void{}, holdfast.OnParentClose(holdfast.WaitForChild)) },
			"cancelled", "book, undo"},
		"update":             {func(ctx flow) { add.Start(ctx, "a", void{}) }, "cancelled", "book, undo"},
		"sent child":         {func(ctx flow) { child.Send(ctx, "c", void{}) }, "completed", "book, ship"},
		"error that is read": {func(ctx flow) { _, _ = child.Call(ctx, "c", void{}, abandon) }, "completed", "book"},
		"nothing":            {func(flow) {}, "completed", "book"},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.serve(book.Handle(s.booking(2*time.Second)),
					add.Handle(func(*holdfast.UpdateContext[int], void) (void, error) { return void{}, nil }),
					child.Handle(func(ctx flow, _ void) (void, error) { return note.Call(ctx, "ship") }),
					order.Handle(func(ctx flow, _ void) (void, error) {
						_, err := bookOrUndo(ctx, void{})
						c.last(ctx)
						return void{}, err
					}))
				s.submit(order, "1", time.Second)
				s.must(order.Pause(s.c, "1"))
				time.Sleep(2 * time.Second)
				s.must(order.Cancel(s.c, "1"))
				s.must(order.Resume(s.c, "1"))
				s.wantEffects(c.effects)
				s.wantStatus(order, "1", c.status)
			})
		})
	}
}

func TestSelectOfACancelledRunReportsNoTimeout(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(named.Handle(func(ctx flow, _ string) (void, error) {
			ctx.OnFailure(noting("undo", time.Hour)) // the run leaves memory, and executes its journal
			_ = ctx.Sleep(time.Hour)                 // the next wait has the error again
			return void{}, errorOf(holdfast.Select(ctx, proceed.Receive(ctx), ctx.Timer(5*time.Second)))
		}))
		s.must(errorOf(named.Submit(s.c, "1", "")))
		s.must(named.Cancel(s.c, "1"))
		if _, err := named.Result(s.c, "1"); !errors.Is(err, holdfast.ErrCancelled) {
			s.Errorf("got %v, want the run cancelled", err)
		}
		s.wantEffects("undo")
	})
}

func TestStrandThatHasNotBegunStartsNoStep(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(order.Handle(func(ctx flow, _ void) (void, error) {
			ctx.OnFailure(noting("undo", time.Second))
			holdfast.Go(ctx, func(ctx flow) (void, error) { return note.Call(ctx, "book") })
			return void{}, errRefused
		}))
		s.submit(order, "1", 0)
		s.wantEffects("undo")
	})
}

func TestFailedRunUnderLocksUndoesItsChildFirstAndDropsAPostponedOne(t *testing.T) {
	box := holdfast.NewEntity[int]("box")
	add := holdfast.NewUpdate[void, void](box, "add")
	keys := func(void) []holdfast.Ref { return []holdfast.Ref{box.Ref("a")} }
	inSite(t, func(s *site) {
		s.serve(add.Handle(func(*holdfast.UpdateContext[int], void) (void, error) {
			s.effect("add")
			return void{}, nil
		}), child.Handle(func(ctx flow, _ void) (void, error) {
			ctx.OnFailure(noting("undo child", time.Second))
			return void{}, ctx.Sleep(time.Hour)
		}).Locks(keys), order.Handle(func(ctx flow, _ void) (void, error) {
			ctx.OnFailure(noting("undo", 0))
			child.Start(ctx, "first", void{})
			child.Start(ctx, "second", void{})
			add.Start(ctx, "a", void{})
			return void{}, errorOf(refuse.Call(ctx, time.Second))
		}).Locks(keys))
		s.submit(order, "1", 5*time.Second)
		s.wantStatus(order, "1", "failed")
		s.wantEffects("add, undo child, undo") // either child may get the key, and the parent's call waits for neither
	})
}
