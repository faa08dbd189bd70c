package scenarios

import (
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func schedulePath(target string) string { return "/v1/schedules/" + url.PathEscape(target) + "/tick" }

func TestScheduleStartsEachSortOfHandler(t *testing.T) {
	idle := holdfast.NewWorkflow[int, int]("service").Handle(func(*holdfast.WorkflowContext, int) (int, error) { return 0, nil })
	for name, app := range map[string]*holdfast.App{"without a program": nil, "beside a Go workflow": holdfast.NewApp("shop", idle)} {
		t.Run(name, func(t *testing.T) {
			inSite(t, app, func(s *site) {
				for _, target := range []string{"service/Mail/send", "service/Cart/a/b%2F:c/add", "service/Cart/c/peek", "service/Order/run"} {
					s.want("PUT "+schedulePath(target)+` {"cron":"* * * * *","input":7}`, `^200 .*"workflow":"`+target+`","id":"tick"`)
				}
				time.Sleep(90 * time.Second)
				s.crash()
				s.want("POST "+schedulePath("service/Cart/c/peek")+"/backfill?from=2000-01-01T00:01:00Z", `"times":1`)
				time.Sleep(time.Minute)
				s.wantCalls("Mail//send 7", "Mail//send 7", "Cart/a/b%2F:c/add 7", "Cart/a/b%2F:c/add 7", "Cart/c/peek 7", "Cart/c/peek 7",
					"Order/tick@2000-01-01T00:01:00Z/run 7", "Order/tick@2000-01-01T00:02:00Z/run 7")
				if input := s.shop.seen()[0].input; !strings.Contains(input, "holdfast-due") || !strings.Contains(input, "2000-01-01T00:01:00Z") {
					s.t.Errorf("got the input %q, want a header with the time", input)
				}
				last := s.want("GET /v1/schedules?name=service/Mail/send", `"schedules":\[\{"workflow":"service/Mail/send"[^}]*"last_run":"(inv_\w+)"[^}]*\}\]`)
				s.want("GET /v1/workflows/invocation/"+last, `"status":"completed"`)
				s.want("GET /ui/schedules", `service/Mail/send/.*/ui/workflows/invocation/`+last)
				s.want("DELETE "+schedulePath("service/Mail/send"), "^20")
				s.want("GET "+schedulePath("service/Mail/send"), `^404 .*service/Mail/send/tick`)
			})
		})
	}
}

func TestFilterOfAScheduleSelectsOnlyItsOwnInvocations(t *testing.T) {
	inSite(t, nil, func(s *site) {
		var lists []string
		for _, target := range []string{"service/Mail/send", "service/Mail@acme/send", "service/Cart/a/add", "service/Cart/a/peek", "service/Cart/b/add", "service/Order/run"} {
			for _, id := range []string{"tick", "big-tick", "tick@home"} {
				s.want("PUT /v1/schedules/"+url.PathEscape(target)+"/"+id+` {"cron":"* * * * *","input":7}`, "^200")
				lists = append(lists, "?"+url.Values{"name": {target}, "schedule": {id}}.Encode())
			}
		}
		time.Sleep(150 * time.Second)
		s.crash()

		seen := map[string]bool{}
		for _, list := range lists {
			seen[s.want("GET /v1/workflows"+list, `"id":"(inv_\w+)".*"total":2\b`)] = true
		}
		if len(seen) != len(lists) {
			s.t.Errorf("got %d newest invocations, want one for each of %d schedules", len(seen), len(lists))
		}
		s.want("POST /v1/bulk/workflows/erase"+lists[0]+"&until=0s", `"matched":2,"done":2`)
		s.want("GET /v1/workflows?is=completed", fmt.Sprintf(`"total":%d\b`, 2*len(lists)-2))
		s.want("GET /v1/workflows?name=service/Mail&schedule=tick", `^400 .*want service/SERVICE/HANDLER`)
	})
}

func TestScheduleRefusesTargetsThatCannotRun(t *testing.T) {
	inSite(t, nil, func(s *site) {
		for target, want := range map[string]string{
			"service/Post/send":    `^404 .*service \\"Post\\" is not registered`,
			"service/Mail/sned":    `^404 .*Mail has no handler \\"sned\\"`,
			"service/Mail":         `^400 .*want service/SERVICE/HANDLER or`,
			"service/Cart//add":    `^400 .*want service/SERVICE/HANDLER or`,
			"service/Mail/a/bytes": `^400 .*Mail has no keys: use service/Mail/bytes`,
			"service/Cart/add":     `^400 .*Cart needs a key: use service/Cart/KEY/add`,
			"service/Order/a/run":  `^400 .*Order runs only once for a key`,
			"service/Mail/send":    `^400 .*Mail/send needs an input`,
			"service:Mail:bytes:":  `^404 .*no workflow`,
		} {
			s.want("PUT "+schedulePath(target)+` {"every":"1m"}`, want)
		}
		s.want("PUT "+schedulePath("service/Mail/send")+` {"every":"1m","input_data":{"content_type":"x/y","base64":"AA=="}}`, `^400 .*not JSON`)
		s.want("GET /v1/schedules", `"schedules":\[\]`)
	})
}

// A nap takes two and a half periods.
func TestScheduleOfHandlerKeepsItsOverlapPolicy(t *testing.T) {
	for _, c := range []struct {
		target, overlap  string
		begun, cancelled int
		waiting, skipped int64
	}{
		{"service/Mail/nap", "allow", 5, 0, 0, 0}, {"service/Cart/a/nap", "allow", 2, 0, 0, 0},
		{"service/Mail/nap", "skip", 2, 0, 0, 3}, {"service/Cart/a/nap", "skip", 2, 0, 0, 3},
		{"service/Mail/nap", "wait", 2, 0, 3, 0}, {"service/Cart/a/nap", "wait", 2, 0, 3, 0},
		{"service/Mail/nap", "cancel", 5, 4, 0, 0}, {"service/Cart/a/nap", "cancel", 5, 4, 0, 0},
	} {
		t.Run(c.target+" "+c.overlap, func(t *testing.T) {
			inSite(t, nil, func(s *site) {
				s.want("PUT "+schedulePath(c.target)+` {"cron":"* * * * *","overlap":"`+c.overlap+`"}`, "^200")
				time.Sleep(100 * time.Second)
				s.crash()
				time.Sleep(220 * time.Second)
				var shown answer.Schedule
				s.get(schedulePath(c.target), &shown)
				calls := s.shop.seen()
				cancelled := slices.DeleteFunc(slices.Clone(calls), func(c shopCall) bool {
					return !strings.Contains(s.send("GET /v1/workflows/invocation/"+c.id), `"status":"cancelled"`)
				})
				if len(calls) != c.begun || len(cancelled) != c.cancelled || shown.Waiting != c.waiting || shown.Skipped != c.skipped {
					s.t.Errorf("got %d begun, %d cancelled and %+v, want %+v", len(calls), len(cancelled), shown, c)
				}
				if c.overlap != "allow" && shown.Running != calls[len(calls)-1].id {
					s.t.Errorf("got %s running, want %s", shown.Running, calls[len(calls)-1].id)
				}
			})
		})
	}
}

func TestScheduleWaitsForItsRemovedHandler(t *testing.T) {
	inSite(t, nil, func(s *site) {
		for _, target := range []string{"service/Cart/a/add", "service/Cart/b/add"} {
			s.want("PUT "+schedulePath(target)+` {"after":"1m","input":1}`, "^200")
		}
		s.wantNoProblem()
		s.remove()
		s.want("GET /v1/overview", `"connections":\[\{"type":"schedule","name":"service/Cart/a/add tick","problem":"[^}]*not registered[^}]*\}\]`)
		time.Sleep(3 * time.Hour)
		s.want("GET "+schedulePath("service/Cart/b/add"), `"problem":"it starts no run: service`)
		s.wantCalls()
		s.register()
		time.Sleep(31 * time.Second)
		s.wantCalls("Cart/a/add 1", "Cart/b/add 1")
		s.wantNoProblem()
	})
}

func TestErasureFindsTheScheduleOfAnObject(t *testing.T) {
	inSite(t, nil, func(s *site) {
		s.want("PUT "+schedulePath("service/Mail/fail")+` {"every":"1m","overlap":"skip"}`, "^200")
		s.want("PUT "+schedulePath("service/Cart/ada/add")+` {"every":"1m","input":1}`, "^200")
		s.want("PUT "+schedulePath("service/Cart/bob/add")+` {"every":"1m","input":1}`, "^200")
		time.Sleep(90 * time.Second)
		s.want("GET "+schedulePath("service/Mail/fail"), `"last_error":"inv_\w+: terminal \(status 418\)"`)
		s.want("POST /v1/erase/service-object/Cart%2Fada", `"left":\[\{[^}]*"kind":"service/Cart/ada/add","key":"tick"[^}]*\}\]`)
	})
}

func TestOverviewFindsAHeldScheduleBehindAHealthyOne(t *testing.T) {
	wide := holdfast.NewWorkflow[int, int]("bill").Handle(func(*holdfast.WorkflowContext, int) (int, error) { return 0, nil })
	narrow := holdfast.NewWorkflow[int8, int]("bill").Handle(func(*holdfast.WorkflowContext, int8) (int, error) { return 0, nil })
	inSite(t, holdfast.NewApp("shop", wide), func(s *site) {
		for id, input := range map[string]string{"a": "1", "b": "300", "c": "300"} {
			s.want("PUT /v1/schedules/bill/"+id+` {"every":"1h","input":`+input+"}", "^200")
		}
		s.wantNoProblem()
		s.config.App = holdfast.NewApp("shop", narrow)
		s.crash()
		s.want("GET /v1/overview", `"connections":\[\{"type":"schedule","name":"bill b","problem":"it starts no run[^}]*\}\]`)
		s.want("GET /metrics", `holdfast_schedule_problem\{schedule="bill b"\} 1`)
	})
}

func TestOverviewFindsAHeldScheduleBehindThousands(t *testing.T) {
	fulltest.Slow(t, "stores 2,500 schedules")
	wide := holdfast.NewWorkflow[int, int]("bill").Handle(func(*holdfast.WorkflowContext, int) (int, error) { return 0, nil })
	narrow := holdfast.NewWorkflow[int8, int]("bill").Handle(func(*holdfast.WorkflowContext, int8) (int, error) { return 0, nil })
	inSite(t, holdfast.NewApp("shop", wide), func(s *site) {
		for id := range 2500 {
			s.want("PUT /v1/schedules/bill/"+strconv.Itoa(id)+` {"every":"24h","input":1}`, "^200")
		}
		s.want(`PUT /v1/schedules/bill/last {"every":"24h","input":300}`, "^200")
		s.config.App = holdfast.NewApp("shop", narrow)
		s.crash()
		s.want("GET /v1/overview", `"name":"bill last","problem":"it starts no run`)
		s.want("GET /metrics", `holdfast_schedule_problem\{schedule="bill last"\} 1`)
	})
}
