package answer

import "encoding/json"

// Topic describes a topic.
type Topic struct {
	First         uint64         `json:"first"` // number of the oldest event that the topic keeps
	Next          uint64         `json:"next"`
	Bytes         uint64         `json:"bytes"`
	Subscriptions []Subscription `json:"subscriptions"`
	Erased        uint64         `json:"erased,omitempty"` // numbers from First on whose events are erased
	TopicSettings
	Overdue string `json:"overdue,omitempty"` // why the topic keeps events beyond their largest age
}

// Events returns the number of events that the topic keeps.
func (t *Topic) Events() uint64 { return t.Next - t.First - t.Erased }

// Lag returns the number of events by which a subscription is behind, with erased ones.
func (t *Topic) Lag(s Subscription) uint64 { return t.Next - max(s.Next, t.First) }

// TopicSettings has the settings of a topic.
type TopicSettings struct {
	MaxAge string `json:"max_age,omitempty"` // of an event: a duration; 0 means any
}

// TopicPage is a page of the list of topics.
type TopicPage struct {
	Topics []ListedTopic `json:"topics"`
	Next   string        `json:"next"`
}

// ListedTopic is the summary of a topic.
type ListedTopic struct {
	Name          string `json:"name"`
	Events        uint64 `json:"events"`
	Bytes         uint64 `json:"bytes"`
	Subscriptions int    `json:"subscriptions"`
	Lag           uint64 `json:"lag"` // of the slowest subscription
	TopicSettings
	Problem string `json:"problem,omitempty"` // the first one
}

// ErasedEvents is the answer to the erasure of a subject in a topic.
type ErasedEvents struct {
	Erased      int `json:"erased"`
	DeadLetters int `json:"dead_letters"` // that had an event of the subject
}

// Receiver is the URL or the handler of a subscription.
type Receiver struct {
	URL     string `json:"url,omitempty"`
	Kind    string `json:"kind,omitempty"`
	Key     string `json:"key,omitempty"`
	Handler string `json:"handler,omitempty"`
	To      string `json:"to,omitempty"`      // in a request, for the others: service/SERVICE[/KEY]/HANDLER. An answer has service/SERVICE as Kind
	Receipt string `json:"receipt,omitempty"` // of a URL: "required" or "none"; a request without it keeps the setting
}

// Subscription describes a subscription of a topic.
type Subscription struct {
	Name string `json:"name"`
	Receiver
	Next     uint64 `json:"next"` // number of the first event that the receiver does not have
	Failures uint32 `json:"failures,omitempty"`
	Problem  string `json:"problem,omitempty"`
	Signed   bool   `json:"signed,omitempty"` // its posts are
}

// EventPage is a page of the events of a topic.
type EventPage struct {
	Events []json.RawMessage `json:"events"`
	Next   uint64            `json:"next"`

	// Only for a request with a subject or a limit.
	Numbers []uint64 `json:"numbers,omitempty"` // of the events
	More    bool     `json:"more,omitempty"`    // the topic may have further such events
}

// EventSummary has the members of an event that lists show.
type EventSummary struct {
	Number  uint64          `json:"-"`
	Time    string          `json:"time"`
	Type    string          `json:"type"`
	Subject string          `json:"subject"`
	Data    json.RawMessage `json:"data"`
	Base64  json.RawMessage `json:"data_base64"`
}

// Summaries returns the events of a page that has Numbers. Data has bytes in base64.
func (p *EventPage) Summaries() []EventSummary {
	list := make([]EventSummary, min(len(p.Events), len(p.Numbers)))
	for n := range list {
		e := &list[n]
		_ = json.Unmarshal(p.Events[n], e) // a member of another type stays empty
		e.Number = p.Numbers[n]
		if e.Data == nil {
			e.Data = e.Base64
		}
	}
	return list
}
