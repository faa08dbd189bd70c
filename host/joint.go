package host

// Entry is a frame with its log.
type Entry struct {
	Log   JointLog
	Frame *Frame
}

// JointLog is a Log of a Cluster that can store a frame together with frames of other log groups, in
// one commit. It is optional. A node does not seal such a log.
//
// The logs of a list are from one Cluster, and each of them occurs once. The receiver is one of them.
// Each frame has to meet the conditions of Log.Append. The methods do not keep the payloads, and lists
// without a common log may be stored concurrently. A wrapper of such a log passes on entries with the
// inner logs.
type JointLog interface {
	Log

	// TryAll makes one attempt to store all frames or none, and waits for no other writer. It reports
	// true if all are durable. After false they may still be stored, at any time until one of their log
	// groups is acquired: the caller gives them to AppendAll, in one list or in several.
	TryAll(list []Entry) bool

	// AppendAll stores all frames or none, and returns nil when all are durable. An earlier TryAll may
	// have stored them. It waits for the storage as Append does, and has its errors. After an error,
	// the caller appends to none of the logs again.
	AppendAll(list []Entry) error

	// Commits returns how many commits the node can have under way at once.
	Commits() int
}
