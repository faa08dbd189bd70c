package answer

// Compaction is the answer of POST /v1/compact. The sizes are those of the files of rows.
type Compaction struct {
	BeforeBytes int64 `json:"before_bytes"`
	AfterBytes  int64 `json:"after_bytes"`
	// BucketKeepMS is the time for which the bucket of a cluster keeps the old files; 0 without a bucket.
	BucketKeepMS int64 `json:"bucket_keep_ms,omitempty"`
}

// CompactionStatus is the answer of GET /v1/compact.
type CompactionStatus struct {
	// PendingSeconds is the age of the oldest erasure whose data may still be in a file; 0: there is none.
	PendingSeconds float64 `json:"pending_seconds"`
	// Steps has the present step, or the obstacle, of each log group with an unfinished compaction.
	Steps []string `json:"steps,omitempty"`
}

// The values of Survey.Name in a request with msg.OperationCompact. Without a name, it begins a compaction.
const (
	CompactResume = "resume" // finish the last compaction
	CompactStatus = "status" // answer with a CompactionStatus
	CompactNotice = "notice" // another log group has erased data, between Survey.Since and Survey.Until
)
