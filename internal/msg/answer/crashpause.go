package answer

import "time"

// CrashPause is a time after several crashes in a row in which a server begins no activity from before its start.
type CrashPause struct {
	Until           time.Time `json:"until"`
	Attempts        int       `json:"attempts"` // that wait, including the suspects
	Suspects        []Suspect `json:"suspects,omitempty"`
	SuspectsOmitted int       `json:"suspects_omitted,omitempty"` // further ones, which only the log names
}

// Suspect is an activity that may have crashed its process, with the run or entity that has started it.
type Suspect struct {
	Kind     string `json:"kind"`
	Key      string `json:"key"`
	Workflow bool   `json:"workflow,omitempty"`
	Activity string `json:"activity"`
}
