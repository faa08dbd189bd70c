//go:build integration

package books

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/connect"
)

const (
	itemCount = 6
	slowTime  = 2 * time.Second
	settled   = 45 * time.Second // more than the longest pause of a trigger
)

// fates counts items. Those of no member are repeats.
type fates struct{ effects, waiting, letters, failed int }

// route is a trigger with its target and its items.
type route struct {
	*site
	trigger
	target
	items []item
}

// condition is a state of a target. Its script returns the fates at the end.
type condition struct {
	applies func(target) bool
	script  func(*route) fates
}

func always(target) bool { return true }

var conditions = map[string]condition{
	"healthy":                {always, func(r *route) fates { return r.sendAfter(func() {}) }},
	"slow, and then crashed": {always, (*route).whenSlow},
	"renamed":                {always, (*route).whenRenamed},
	"finished":               {always, (*route).whenFinished},
	"limited":                {func(t target) bool { return t.queue != "" }, (*route).whenLimited},
	"down":                   {target.isService, whenUnreachable(behaviour{down: true})},
	"down behind a proxy":    {target.isService, whenUnreachable(behaviour{status: http.StatusBadGateway})},
	"throttled by a proxy":   {target.isService, whenUnreachable(behaviour{status: http.StatusTooManyRequests})},
	"renamed, unregistered":  {target.isService, whenUnreachable(behaviour{renamed: true})},
}

// Goal: each accepted item has one fate. Method: every trigger sends numbered items to every target that it can name,
// in every condition. The targets list their effects, and the HTTP interface counts the rest.
func TestTheBooksBalance(t *testing.T) {
	for from, trigger := range triggers {
		for to, target := range targets {
			for when, c := range conditions {
				if trigger.formOf(target) == "" || !c.applies(target) {
					continue
				}
				t.Run(from+"/"+to+"/"+when, func(t *testing.T) {
					inSite(t, newApp("take", 0), func(s *site) {
						r := newRoute(s, trigger, target)
						r.wantEnd(c.script(r))
					})
				})
			}
		}
	}
}

func newRoute(s *site, from trigger, to target) *route {
	r := &route{site: s, trigger: from, target: to}
	for n := 1; n <= itemCount; n++ {
		it := item{Key: fmt.Sprint("k", n%2), Number: n}
		if to.once {
			it.Key = fmt.Sprint("k", n)
		}
		if to == targets["signal"] {
			s.want("POST /v1/workflows/waiter/"+it.Key+"?wait=0 0", "^20")
		}
		r.items = append(r.items, it)
	}
	s.want("PUT /v1/topics/relay/subscriptions/all "+targets["update"].ofSubscription, "^20")
	from.connect(s, to)
	return r
}

// sendAfter lets the items arrive after a change. Schedules are set before it, while their target exists.
func (r *route) sendAfter(change func()) fates {
	if r.isSchedule() {
		defer change()
	} else {
		change()
	}
	for _, it := range r.items {
		r.send(r.site, r.target, it)
	}
	return fates{effects: itemCount}
}

func (r *route) slowDown() {
	r.service.behave(behaviour{takes: slowTime})
	r.deploy(newApp("take", slowTime))
}

func (r *route) whenSlow() fates {
	all := r.sendAfter(r.slowDown)
	time.Sleep(slowTime * 3 / 4)
	r.crash()
	return all
}

func (r *route) whenLimited() fates {
	return r.sendAfter(func() {
		r.slowDown()
		r.want("PATCH /v1/queues/"+r.queue+` {"concurrency":1}`, "^200")
	})
}

func (r *route) whenRenamed() fates {
	rename := func(name string) {
		r.service.behave(behaviour{renamed: name != "take"})
		r.register("shop")
		r.deploy(newApp(name, 0))
	}
	all := r.sendAfter(func() { rename("renamed") })
	r.wantFates(fates{waiting: itemCount})
	r.want("GET /v1/overview", `"connections":\[\{[^}]*"problem"`)
	r.want("GET /ui/stuck", "has a problem")
	r.want("GET /metrics", `holdfast_(source|subscription|schedule)_problem\{[^}]*\} 1`)
	rename("take")
	return all
}

func whenUnreachable(b behaviour) func(*route) fates {
	return func(r *route) fates {
		all := r.sendAfter(func() { r.service.behave(b) })
		time.Sleep(5 * time.Second)
		r.crash()
		r.wantFates(fates{waiting: itemCount})
		r.want("GET /v1/overview", `"type":"retrying","kind":"invocation"`)
		r.want("GET /metrics", `holdfast_activity_attempts_total\{activity="invocation-attempt"[^}]*"failed"[^}]*\} [1-9]`)
		r.service.behave(behaviour{})
		return all
	}
}

// whenFinished sends an equal item and another one to a key that has finished its work. A schedule repeats a time.
func (r *route) whenFinished() fates {
	all := r.sendAfter(func() {})
	r.wantFates(all)
	last := r.items[itemCount-1]
	if r.isSchedule() {
		r.want(fmt.Sprintf(`PUT %s {"cron":"0 0 1 1 *","overlap":%q,"input":%v}`, schedulePath(r.target, last), r.overlap, last), "^20")
		for range 2 {
			r.want("POST "+schedulePath(r.target, last)+"/backfill?from=1999-12-31T00:00:00Z", `"times":1`)
			time.Sleep(time.Second)
		}
		r.items = append(r.items, last)
		return fates{effects: itemCount + 1}
	}
	other := item{Key: last.Key, Number: itemCount + 1}
	r.send(r.site, r.target, last)
	r.send(r.site, r.target, other)
	switch {
	case !r.once:
		r.items = append(r.items, last, other)
		all.effects += 2
	case r.joins && !r.distinct:
		all.letters = 1
	default:
		all.letters = 2
	}
	return all
}

// count asks each place at which an item can be.
func (r *route) count() fates {
	f := fates{effects: len(r.effects()), failed: r.total("/v1/workflows?is=failed")}
	f.letters = len(get[answer.DeadLetterPage](r.site, "/v1/dead-letters").DeadLetters)
	for _, name := range []string{"items", "relay"} {
		var topic answer.Topic
		r.must(json.Unmarshal([]byte(r.want("GET /v1/topics/"+name, "^(?:200|404) (.*)")), &topic))
		for _, s := range topic.Subscriptions {
			f.waiting += int(topic.Next - s.Next)
		}
	}
	for _, s := range get[answer.Schedules](r.site, "/v1/schedules").Schedules {
		if s.Problem != "" {
			f.waiting++
		}
	}
	if r.from == "" {
		f.waiting += r.total("/v1/workflows?name=invocation&is=active")
		return f
	}
	source := get[connect.Source](r.site, "/v1/sources/items")
	f.waiting += int(*source.Lag) // with its invocations
	f.letters += source.DeadLetters
	return f
}

func (r *route) wantFates(want fates) {
	r.Helper()
	time.Sleep(settled)
	if got := r.count(); got != want {
		r.Fatalf("got %+v, want %+v", got, want)
	}
}

// wantEnd also compares the effects of each key, and wants an overview that names only dead letters.
func (r *route) wantEnd(want fates) {
	r.wantFates(want)
	effects := r.effects()
	if !r.ordered {
		slices.Sort(effects)
	}
	byKey := map[string][]int{}
	for _, it := range r.items {
		byKey[it.Key] = append(byKey[it.Key], it.Number)
	}
	for key, numbers := range byKey {
		got := slices.DeleteFunc(slices.Clone(effects), func(n int) bool { return !slices.Contains(numbers, n) })
		if !slices.Equal(got, numbers) {
			r.Errorf("key %s: got the effects %v, want %v", key, got, numbers)
		}
	}
	o := get[answer.Overview](r.site, "/v1/overview")
	if isTroubled := len(o.Troubles)+len(o.Connections)+len(o.Unanswered) > 0; isTroubled != (want.letters > 0) {
		r.Errorf("got %+v, %+v and %+v in the overview, with %d dead letters", o.Troubles, o.Connections, o.Unanswered, want.letters)
	}
}

func TestHandlerThatCrashesItsServiceUsesUpItsAttempts(t *testing.T) {
	inSite(t, newApp("take", 0), func(s *site) {
		r := newRoute(s, triggers["subscription"], targets["object"])
		r.sendAfter(func() { s.service.behave(behaviour{crashOn: 1}) })
		r.wantFates(fates{effects: itemCount - 1, failed: 1})
		if _, crashes := s.service.effects(); crashes != 2 {
			s.Errorf("got %d attempts, want the one in doubt and the one of the policy", crashes)
		}
	})
}

func TestAcceptedInvocationGoesToTheNewestDeploymentWithItsHandler(t *testing.T) {
	inSite(t, newApp("take", 0), func(s *site) {
		r := newRoute(s, triggers["subscription"], targets["object"])
		r.sendAfter(func() { s.service.behave(behaviour{takes: slowTime}) })
		s.register("next")
		s.want(`PUT /v1/topics/items/subscriptions/all {"to":"service/Object/renamed"}`, "^20")
		r.items = append(r.items, item{Key: "k1", Number: itemCount + 1})
		r.send(s, r.target, r.items[itemCount])
		r.wantEnd(fates{effects: itemCount + 1})
	})
}

func TestMetricHasTheLagOfAStoppedSubscription(t *testing.T) {
	inSite(t, newApp("take", 0), func(s *site) {
		r := newRoute(s, triggers["subscription"], targets["update"])
		r.sendAfter(func() { s.deploy(newApp("renamed", 0)) })
		r.wantFates(fates{waiting: itemCount})
		s.want("GET /metrics", `holdfast_subscription_lag_events\{subscription="all",topic="items"\} 6\n`)
	})
}
