//go:build integration

package books

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/program/broker"
)

// trigger is a way to give items to a target.
type trigger struct {
	from     string // of a source
	overlap  string // of schedules, one for each item
	distinct bool   // equal items are no repeats
}

var triggers = map[string]trigger{
	"broker":               {from: "main/items"},
	"outbox":               {from: "db/items", distinct: true},
	"webhook":              {from: "hook/shop"},
	"subscription":         {},
	"schedule":             {overlap: "wait"},
	"overlapping schedule": {overlap: "allow"},
}

func (t trigger) isSchedule() bool { return t.overlap != "" }

func (t trigger) formOf(to target) string {
	switch {
	case t.from != "":
		return to.ofSource
	case t.isSchedule():
		return to.ofSchedule
	}
	return to.ofSubscription
}

// connect sets a source or a subscription.
func (t trigger) connect(s *site, to target) {
	key := "data.Key"
	if to == targets["service"] {
		key = ""
	}
	switch {
	case t.from != "":
		s.want(fmt.Sprintf(`PUT /v1/sources/items {"from":%q,"to":%q,"key":%q}`, t.from, to.ofSource, key), "^20")
	case !t.isSchedule():
		s.want("PUT /v1/topics/items/subscriptions/all "+to.ofSubscription, "^20")
	}
}

// send makes the trigger accept an item. A schedule is due after a second.
func (t trigger) send(s *site, to target, it item) {
	time.Sleep(time.Millisecond)
	id := fmt.Sprint(time.Now().UnixMilli())
	switch {
	case t.isSchedule():
		s.want(fmt.Sprintf(`PUT %s {"after":"1s","overlap":%q,"input":%v}`, schedulePath(to, it), t.overlap, it), "^20")
	case t.from == "":
		s.want(fmt.Sprint("POST /v1/topics/items ", it), "^20",
			"Content-Type: application/json", "ce-specversion: 1.0", "ce-source: /", "ce-type: item", "ce-id: "+id, "ce-subject: "+it.Key)
	case t.from == "hook/shop":
		body := it.String()
		mac := hmac.New(sha256.New, []byte(hookSecret))
		_, _ = mac.Write([]byte(body))
		s.want("POST /v1/hooks/shop "+body, "^20", "X-GitHub-Delivery: "+id, fmt.Sprintf("X-Hub-Signature-256: sha256=%x", mac.Sum(nil)))
	default:
		s.broker.Append("items", broker.Record{Key: []byte(it.Key), Value: []byte(it.String())})
	}
}

func schedulePath(to target, it item) string {
	return fmt.Sprintf("/v1/schedules/%s/n%d", url.PathEscape(strings.Replace(to.ofSchedule, "KEY", it.Key, 1)), it.Number)
}
