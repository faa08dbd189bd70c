package answer

// Compaction is the answer of POST /v1/compact. The sizes are those of the files of rows.
type Compaction struct {
	BeforeBytes int64 `json:"before_bytes"`
	AfterBytes  int64 `json:"after_bytes"`
}
