package answer

// The types of a Connection that is neither a source nor a sink.
const (
	ConnectionSchedule     = "schedule"     // its name is the target and the id, with a space
	ConnectionSubscription = "subscription" // its name is the topic and its own, with a space
)

// IsTarget reports whether the type is one of those, and not source or sink.
func (c Connection) IsTarget() bool {
	return c.Type == ConnectionSchedule || c.Type == ConnectionSubscription
}
