package connect

// SinkRule is the definition of a sink.
type SinkRule struct {
	From        string `json:"from"`                   // topic/NAME or events/APP/PERSISTENCE-ID
	To          string `json:"to"`                     // BROKER/TOPIC
	Start       string `json:"start,omitempty"`        // oldest or newest, for a new sink; empty: oldest
	ExactlyOnce bool   `json:"exactly_once,omitempty"` // with Kafka's transactions
	Raw         bool   `json:"raw,omitempty"`          // a record has only the body of its event, as for KAR
}

// Sink is a sink as operators see it.
type Sink struct {
	Name string `json:"name"`
	SinkRule
	Paused      bool   `json:"paused,omitempty"`
	Lag         uint64 `json:"lag"`  // events that the broker has not acknowledged
	Next        uint64 `json:"next"` // number of the first one
	Incarnation string `json:"incarnation,omitempty"`
	Problem     string `json:"problem,omitempty"`
}
