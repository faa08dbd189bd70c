package answer

// StateRemote is the state of a pending step that waits for another application. Its reason is the name of that one.
const StateRemote = "remote"

// RemoteTarget names an entity or a run of another application.
type RemoteTarget struct {
	Application string `json:"application"`
	Kind        string `json:"kind"`
	Key         string `json:"key"`
}
