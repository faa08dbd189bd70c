package answer

import "time"

// Backups are the targets to which the data of a server is copied.
type Backups struct {
	Targets []BackupTarget `json:"targets"`
}

// BackupTarget is an archive or a follower, as it has last reported to the server.
type BackupTarget struct {
	ID            string    `json:"id"`
	Next          uint64    `json:"next"`                    // the server keeps the log from this frame on; 0: it keeps none
	Seen          time.Time `json:"seen"`                    // of the last report
	Until         time.Time `json:"until,omitzero"`          // the target has all that was acknowledged before; zero: it is incomplete
	BehindSeconds float64   `json:"behind_seconds,omitzero"` // since Until
}
