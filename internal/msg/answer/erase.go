package answer

// Erasure is the answer to POST /v1/erase/{kind}/{key}.
type Erasure struct {
	Kind         string   `json:"kind"`
	Key          string   `json:"key"`
	Found        bool     `json:"found"`                   // something was stored
	Children     int      `json:"children"`                // erased ids, at any depth
	Spared       []string `json:"spared,omitempty"`        // the first 100 ids of children whose runs stay, because another may have started them
	OlderAnswers bool     `json:"older_answers,omitempty"` // answers that an earlier release has stored without their target stay until they expire

	SourceRecords int    `json:"source_records,omitempty"` // erased records and dead letters of sources
	Left          []Left `json:"left,omitempty"`
}

// Left names data that an erasure has not removed, although it may belong to its target.
type Left struct {
	Type     string `json:"type"`
	Kind     string `json:"kind"`                // a workflow or a kind of entities, or else the word source or sink
	Key      string `json:"key"`                 // the key or id, the name of a source or sink, or * for any
	HasValue bool   `json:"has_value,omitempty"` // the run has the value of the filter in its id, its input or another attribute
	Remedy   string `json:"remedy"`
}

// The values of Left.Type.
const (
	LeftNotBegun       = "not_begun"       // a run without attributes that is scheduled or queued
	LeftNeverBegan     = "never_began"     // such a run that has ended
	LeftOtherAttribute = "other_attribute" // a run that has the value under a name that the code does not declare
	LeftNotDerived     = "not_derived"     // a run that has begun without a derived attribute, and whose input gives none
	LeftEarlierRun     = "earlier_run"     // a restarted or replaced run that has the value, while the present run of its id is not selected
	LeftSchedule       = "schedule"        // a stored schedule with its input, or a schedule whose last error stays
	LeftSource         = "source"          // a source with dead letters of an earlier rule
	LeftWaiting        = "waiting"         // an entity or a run at which inputs from erased runs wait
	LeftLaterRun       = "later_run"       // a delayed start that waits at an id whose present run is not selected
	LeftDeadLetter     = "dead_letter"     // an entity or a run with dead letters that erased runs have sent
	LeftSink           = "sink"            // the sink of a view, whose error or dead letter is about a row of an erased key
	LeftSpared         = "spared"          // a run of another application that an erased run has only joined
	LeftRemote         = "remote"          // a run of another application that an erased run has started, or with the key * those that it may have
)
