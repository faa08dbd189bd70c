package answer

import "time"

// Cluster is a cluster as one of its nodes sees it.
type Cluster struct {
	Node       string         `json:"node"`        // that answers
	BeatAgeMS  int64          `json:"beat_age_ms"` // time since it has read nodes and owners from the database
	Partitions int            `json:"partitions"`
	Nodes      []ClusterNode  `json:"nodes"`
	Groups     []ClusterGroup `json:"groups"`
	Moves      []ClusterMove  `json:"moves"`           // the first is under way
	Files      *ClusterFiles  `json:"files,omitempty"` // nil if the node that answers names no bucket

	LostCommits *LostCommits `json:"lost_commits,omitempty"` // the last loss, also an old one
}

// ClusterFiles is the bucket of a cluster, as one node has seen it within the last seconds.
type ClusterFiles struct {
	Address     string `json:"address"`
	State       string `json:"state"`
	Problem     string `json:"problem,omitempty"` // why new files go to the database
	KeepMS      int64  `json:"keep_ms"`           // the value of --files-keep that counts
	InDatabase  int    `json:"in_database"`       // files that manifests name
	InBucket    int    `json:"in_bucket"`
	CacheBytes  int64  `json:"cache_bytes"`
	CacheMisses int64  `json:"cache_misses"` // reads that went to the bucket since the node has joined

	CutOff      bool     `json:"cut_off"`                // the node cannot read the bucket, and leaves its log groups to nodes that can
	Lost        int      `json:"lost"`                   // objects that are missing, damaged or unreadable
	LostObjects []string `json:"lost_objects,omitempty"` // the names of up to 100 of them
	Repaired    int64    `json:"repaired"`               // objects that the node has uploaded again since it has joined
	Overdue     int      `json:"overdue"`                // objects that should have been deleted ten minutes ago or more
	OverdueMS   int64    `json:"overdue_ms"`             // since when the oldest of them should be gone

	UnreadableObjects []string `json:"unreadable_objects,omitempty"` // up to 10 that only other nodes can read, so this one is cut off
	ReadableObjects   []string `json:"readable_objects,omitempty"`   // up to 100 that were in doubt, and that the node has just read
}

// IsFailing reports whether new files go to the database until an operator acts. It may be called on nil.
func (f *ClusterFiles) IsFailing() bool {
	return f != nil && (f.State == FilesUnreachable || f.State == FilesForeign)
}

// HasTrouble reports whether the bucket fails, has lost objects, or keeps some for too long. It may be called on nil.
func (f *ClusterFiles) HasTrouble() bool {
	return f != nil && (f.IsFailing() || f.Lost > 0 || f.Overdue > 0)
}

// States of ClusterFiles.
const (
	FilesWaiting     = "waiting" // not all nodes name the bucket
	FilesActive      = "active"
	FilesUnreachable = StateUnreachable
	FilesForeign     = "foreign" // another database has the claim
)

// ClusterNode is a node that has not been declared dead.
type ClusterNode struct {
	ID      string `json:"id"`
	State   string `json:"state"`
	URL     string `json:"url"`     // for clients
	Address string `json:"address"` // for other nodes
	Version string `json:"version"`
	Groups  int    `json:"groups"`
	Release string `json:"release,omitempty"` // of its Holdfast; empty if it is unknown

	Files        string `json:"files,omitempty"` // ClusterFiles.State at that node; empty if it names no bucket
	FilesProblem string `json:"files_problem,omitempty"`

	Unfit     string   `json:"unfit,omitempty"`     // why other nodes get its log groups: peers, unsteady or bucket
	Unreached []string `json:"unreached,omitempty"` // the nodes to which it reports a lost link
}

// UnfitReason returns Unfit as a clause for operators.
func (n ClusterNode) UnfitReason() string {
	switch n.Unfit {
	case "peers":
		return "it is cut off from other nodes"
	case "unsteady":
		return "its network has only just recovered"
	case "bucket":
		return "it cannot read the bucket"
	}
	return n.Unfit
}

// States of a ClusterNode and of a ClusterGroup.
const (
	StateServing      = "serving"
	StateUnreachable  = "unreachable"  // the node that answers has no connection to the node, or to the owner
	StateDisconnected = "disconnected" // a node without a session with the database
	StateLeaving      = "leaving"      // a node
	StateDrained      = "drained"      // a node
	StateVacant       = "vacant"       // a log group without an owner
	StateLoading      = "loading"      // a log group whose owner takes no requests yet
)

// ClusterGroup is a log group. Its owner reports Entities and the members after it every second.
type ClusterGroup struct {
	Group       int       `json:"group"`
	State       string    `json:"state"`
	Since       time.Time `json:"since,omitzero"` // when the node that answers lost its route; zero if it has one, or never had
	Owner       string    `json:"owner,omitempty"`
	Pinned      string    `json:"pinned,omitempty"` // the owner that an operator wants
	Epoch       uint64    `json:"epoch"`
	Crashes     int       `json:"crashes"` // owners in a row that died
	Entities    int       `json:"entities"`
	Activities  int       `json:"activities"`   // without an outcome
	LagRecords  int       `json:"lag_records"`  // that are not durable
	LagMessages int       `json:"lag_messages"` // without an acknowledgement
	CPUMS       int       `json:"cpu_ms"`       // its share of its owner's CPU in a second

	MovedAt time.Time `json:"moved_at,omitzero"` // when its owner opened it
	Reason  string    `json:"reason,omitempty"`  // of that move: vacant, pin, drain, count or load
}

// ClusterMove is a planned move of a log group.
type ClusterMove struct {
	Group  int    `json:"group"`
	From   string `json:"from"`
	To     string `json:"to"`
	Reason string `json:"reason,omitempty"` // as in ClusterGroup
}

// Coverage is a part of the answers that may leave out log groups, if the request allows that.
type Coverage struct {
	Unavailable []UnavailableGroup `json:"unavailable,omitempty"` // empty if the answer is complete
}

// UnavailableGroup is a log group whose data is missing in an answer.
type UnavailableGroup struct {
	Group      int       `json:"group"`
	Partitions int       `json:"partitions"` // that it has
	State      string    `json:"state"`
	Owner      string    `json:"owner,omitempty"`
	Since      time.Time `json:"since,omitzero"`
}
