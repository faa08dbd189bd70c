package answer

import "fmt"

// Overload is work that a node holds back, because its processors are busy. It has a kind or an activity.
type Overload struct {
	Kind     string `json:"kind,omitempty"`
	Calls    int    `json:"calls,omitempty"`    // of which nothing is stored yet
	Runs     int    `json:"runs,omitempty"`     // in memory, which have started or woken
	Shedding bool   `json:"shedding,omitempty"` // calls that would miss their deadlines are refused

	Activity string `json:"activity,omitempty"`
	Attempts int    `json:"attempts,omitempty"`
}

// String describes the work for an operator.
func (o Overload) String() string {
	if o.Activity != "" {
		return fmt.Sprintf("attempts of activity %s: %d", o.Activity, o.Attempts)
	}
	text := fmt.Sprintf("calls of %s: %d", o.Kind, o.Calls)
	if o.Runs > 0 {
		text += fmt.Sprintf(", and runs: %d", o.Runs)
	}
	if o.Shedding {
		text += "; calls that would miss their deadlines are refused"
	}
	return text
}
