package scenarios

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func record(key, value string, headers ...msg.Header) broker.Record {
	return broker.Record{Key: []byte(key), Value: []byte(value), Headers: headers}
}

// setSource sets a source from the topic "orders", with further members of its rule.
func (s *site) setSource(name, to, more string) {
	s.t.Helper()
	s.want("PUT /v1/sources/"+name+` {"from":"main/orders","to":"`+to+`"`+more+`}`, "^20")
}

// wantSource lets a second pass, and compares the counts of a source.
func (s *site) wantSource(name string, open, taken uint64, letters int) {
	s.t.Helper()
	time.Sleep(time.Second)
	var got connect.Source
	if s.get("/v1/sources/"+name, &got); got.Open != open || got.Taken != taken || got.DeadLetters != letters {
		s.t.Fatalf("got %+v, want %d open, %d taken and %d dead letters", got, open, taken, letters)
	}
}

// Goal: each record and each event is in the state of its object once, and in order.
// Method: a seed decides when the server crashes in the midst of its work, and when the service is down or removed.
func TestRecordsAndEventsTakeEffectOnceAndInOrder(t *testing.T) {
	for seed := range uint64(fulltest.Count(2, 40)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			inSite(t, nil, func(s *site) { feedWithFaults(s, rand.New(rand.NewPCG(seed, 1))) })
		})
	}
}

func feedWithFaults(s *site, random *rand.Rand) {
	const rounds, recordsEach = 8, 6
	s.setSource("orders", "service/Cart/add", "")
	s.want(`PUT /v1/topics/paid/subscriptions/carts {"to":"service/Cart/add"}`, "^20")
	want, removed := map[string]string{}, false
	for round := range rounds {
		switch random.IntN(4) {
		case 0:
			s.shop.setDown(true)
		case 1:
			s.shop.setDown(false)
			if s.register(); random.IntN(2) == 0 {
				s.remove()
				removed = true
			}
		}
		var records []broker.Record
		for n := range recordsEach {
			value, partition := strconv.Itoa(round*recordsEach+n), random.Uint32N(2)
			key, subject := fmt.Sprint("r", partition), fmt.Sprint("e", partition)
			records = append(records, broker.Record{Partition: partition, Key: []byte(key), Value: []byte(value)})
			s.publish(subject, value)
			want[key] += value + " "
			want[subject] += value + " "
		}
		ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
		s.shop.interruptAfter(1+random.IntN(recordsEach), cancel)
		s.broker.Append("orders", records...)
		<-ctx.Done()
		s.crash()
	}
	s.shop.setDown(false)
	s.register()
	time.Sleep(5 * time.Minute)
	for key, values := range want {
		if got := s.added(key); got != values {
			s.t.Errorf("cart %s: got %q, want %q (the handler was removed: %t)", key, got, values, removed)
		}
	}
	s.wantSource("orders", 0, rounds*recordsEach, 0)
	s.wantNoProblem()
}

func TestSourceStartsEachSortOfHandler(t *testing.T) {
	inSite(t, nil, func(s *site) {
		s.broker.Append("orders", record("ada", "1"), record("", "2"), record("ada", "3"))
		for n, to := range []string{"Mail/send", "Cart/peek", "Cart/all/add", "Order/run", "Mail/fail"} {
			s.setSource(strconv.Itoa(n), "service/"+to, "")
		}
		s.wantSource("0", 0, 3, 0)
		s.wantSource("1", 0, 2, 1)
		s.want("GET /v1/sources/1/letters", "the record has no key")
		s.wantSource("2", 0, 3, 0)
		s.wantSource("3", 0, 2, 1)
		s.want("GET /v1/sources/3/letters", `already.*"offset":2`)
		s.wantSource("4", 0, 3, 0)
		s.want("GET /v1/overview", `"type":"failed","kind":"invocation"`)
		keyless := s.want("GET /v1/workflows?name=invocation&attribute=service=Order", `"handler":"Order/(3-\w+-0-1)/run"`)
		s.wantCalls("Mail//send 1", "Mail//send 2", "Mail//send 3", "Cart/ada/peek 1", "Cart/ada/peek 3", "Cart/all/add 1", "Cart/all/add 2",
			"Cart/all/add 3", "Order/ada/run 1", "Order/"+keyless+"/run 2", "Mail//fail 1", "Mail//fail 2", "Mail//fail 3")
	})
}

func TestRecordForAWorkflowWithADelayedStartIsADeadLetter(t *testing.T) {
	inSite(t, nil, func(s *site) {
		s.want("PUT "+schedulePath("service/Mail/later")+` {"after":"1s"}`, "^200")
		time.Sleep(2 * time.Second)
		s.broker.Append("orders", record("ada", "1"))
		s.setSource("orders", "service/Order/run", "")
		s.wantSource("orders", 0, 0, 1)
		s.want("GET /v1/sources/orders/letters", "already")
		time.Sleep(napTime)
		s.wantCalls("Mail//later ", "Order/ada/run 0")
	})
}

func TestSourceGivesBytesOnlyToHandlersThatTakeThem(t *testing.T) {
	inSite(t, nil, func(s *site) {
		text := msg.Header{Name: "content-type", Value: "text/plain"}
		s.broker.Append("orders", record("\xff", "\x01\xfe"), record("a", "hello", text), record("a", "\x00\x00\x00\x00\x07{}"), record("a", ""),
			broker.Record{Key: []byte("a"), Null: true})
		s.setSource("orders", "service/Mail/send", `,"tombstones":"deliver"`)
		s.wantSource("orders", 0, 3, 2)
		s.want("GET /v1/sources/orders/letters", "the input is not JSON.*Mail/send needs an input")
		s.setSource("orders", "service/Mail/bytes", "")
		s.want("POST /v1/sources/orders/redeliver", `"count":2`)
		s.wantSource("orders", 0, 5, 0)
		s.wantCalls(`Mail//send "hello"`, "Mail//send {}", "Mail//send null", "Mail//bytes \x01\xfe", "Mail//bytes ")
	})
}

func TestRecordNamesItsTenant(t *testing.T) {
	for limitKey, tenant := range map[string]string{"key": "ada", "header.Tenant": "acme", "data.of.shop": "north"} {
		t.Run(limitKey, func(t *testing.T) {
			inSite(t, nil, func(s *site) {
				s.broker.Append("orders", record("ada", `{"of":{"shop":"north"}}`, msg.Header{Name: "tenant", Value: "acme"}), record("", "{}"))
				s.setSource("orders", "service/Mail/send", `,"limit_key":"`+limitKey+`"`)
				s.wantSource("orders", 0, 1, 1)
				for _, header := range [][2]string{{"x-restate-limit-key", tenant}, {"record-tenant", "acme"}, {"kafka.offset", "0"}, {"ce-subject", "ada"}} {
					if got := s.shop.seen()[0].input; !strings.Contains(got, fmt.Sprintf("%s\x12%c%s", header[0], len(header[1]), header[1])) {
						s.t.Errorf("got the input %q, want the header %q", got, header)
					}
				}
			})
		})
	}
}

func TestWebhookStartsOneInvocationForEachDelivery(t *testing.T) {
	inSite(t, nil, func(s *site) {
		s.want(`PUT /v1/sources/hook {"from":"hook/shop","to":"service/Cart/add","key":"data.id"}`, "^20")
		const body = `{"id":"ada"}`
		mac := hmac.New(sha256.New, []byte(hookSecret))
		_, _ = mac.Write([]byte(body))
		for range 2 {
			s.want("POST /v1/hooks/shop "+body, "^20", "X-GitHub-Delivery: 1", "X-Hub-Signature-256: sha256="+hex.EncodeToString(mac.Sum(nil)))
		}
		s.wantSource("hook", 0, 1, 0)
		s.wantCalls("Cart/ada/add " + body)
	})
}

func TestSourceRefusesTargetsThatCannotRun(t *testing.T) {
	inSite(t, nil, func(s *site) {
		for rule, want := range map[string]string{
			`"main/orders","to":"service/Post/send"`:                       `^404 .*is not registered`,
			`"main/orders","to":"service/Mail/sned"`:                       `^404 .*has no handler`,
			`"main/orders","to":"service/Mail"`:                            `^400 .*want service/SERVICE/HANDLER`,
			`"main/orders","to":"service/Mail/a/send"`:                     `^400 .*has no keys`,
			`"main/orders","to":"service/Cart/a/add","key":"hex"`:          `^400 .*leave key out`,
			`"main/orders","to":"service/Cart/add","tombstones":"delete"`:  `^400 .*only delete entities`,
			`"main/orders","to":"service/Cart/add","limit_key":"customer"`: `^400 .*want key, header.NAME or data.FIELD`,
			`"main/orders","to":"topic/t","limit_key":"key"`:               `^400 .*leave limit_key out`,
			`"hook/shop","to":"service/Cart/add"`:                          `^400 .*a webhook has no key`,
		} {
			s.want(`PUT /v1/sources/orders {"from":`+rule+`}`, want)
		}
		s.want(`PUT /v1/topics/paid/subscriptions/a {"to":"service/Mail/sned"}`, `^404 .*has no handler`)
		s.want(`PUT /v1/topics/paid/subscriptions/a {"to":"service/Cart/add","key":"a"}`, `^400 .*invalid receiver`)
	})
}

func TestRecordsWaitForTheirRemovedHandler(t *testing.T) {
	inSite(t, nil, func(s *site) {
		s.setSource("orders", "service/Cart/nap", "")
		s.remove()
		s.want("GET /v1/overview", `"connections":\[\{"type":"source","name":"orders","problem":"[^}]*not registered`)
		s.broker.Append("orders", record("ada", "1"))
		time.Sleep(3 * time.Hour)
		s.wantSource("orders", 1, 0, 0)
		s.wantCalls()
		s.register()
		time.Sleep(31 * time.Second)
		s.wantCalls("Cart/ada/nap 1")
		s.wantSource("orders", 1, 0, 0)
		s.wantNoProblem()
		time.Sleep(napTime)
		s.wantSource("orders", 0, 1, 0)
	})
}

func TestErasureOfAnObjectReachesTheDeadLettersOfItsSource(t *testing.T) {
	inSite(t, nil, func(s *site) {
		s.broker.Append("orders", record("ada", "no JSON"), record("bob", "no JSON"))
		s.setSource("orders", "service/Cart/add", "")
		s.wantSource("orders", 0, 0, 2)
		s.want("POST /v1/erase/service-object/Cart%2Fada", `"source_records":1`)
		s.want("GET /v1/sources/orders/letters", `"letters":\[\{"id":2,[^{]*\}\]`)
	})
}

func TestSubscriptionsAreSources(t *testing.T) {
	inSite(t, nil, func(s *site) {
		const orders = `POST /subscriptions {"source":"kafka://main/orders","sink":"service://`
		s.broker.Append("orders", record("ada", "1"))
		all := s.want(orders+`Cart/add","options":{"auto.offset.reset":"earliest"}}`, `^201 \{"id":"(sub_1\w+)".*"sink":"service://Cart/add","source":"kafka://main/orders"`)
		later := s.want(orders+`Mail/send"}`, `^201 \{"id":"(\w+)"`)
		s.want(orders+`Cart/add"}`, `^201 \{"id":"`+all+`","options":\{"auto.offset.reset":"earliest"`)
		s.broker.Append("orders", record("ada", "2"), record("", "3"))
		s.wantSource(all, 0, 2, 1)
		s.wantCalls("Cart/ada/add 1", "Cart/ada/add 2", "Mail//send 2", "Mail//send 3")
		s.setSource("other", "topic/t", "")
		for _, pair := range [][2]string{
			{"GET /subscriptions", `^200 \{"subscriptions":\[(\{"id":"sub_1\w+","options":\{[^}]*\}[^}]*\},?){2}\]`},
			{"GET /subscriptions?sink=service://Mail/send", `\[\{"id":"` + later + `","options":\{[^}]*\}[^}]*\}\]`},
			{"GET /subscriptions/" + later, `^200 .*"latest"`},
			{"DELETE /subscriptions/other", "^404"},
			{"PUT /subscriptions", "^405"},
			{orders + `Cart/sub"}`, "^404 .*has no handler"},
			{orders + `Cart"}`, "^400 .*want service://SERVICE/HANDLER"},
			{orders + `Cart/add","options":{"group.id":"g"}}`, "^400 .*unknown option"},
			{`POST /subscriptions {"source":"kafka://other/orders","sink":"service://Cart/add"}`, "^400 .*--broker other="},
			{"DELETE /subscriptions/" + all, "^409 .*1 dead letters"},
			{"DELETE /subscriptions/" + all + "?force=true", "^202"},
			{"DELETE /subscriptions/" + later, "^202"},
			{"GET /subscriptions/" + later, "^404"},
			{"GET /subscriptions", `\[\]`},
		} {
			s.want(pair[0], pair[1])
		}
	})
}
