package broadcast

import "github.com/holdfast-io/holdfast/replica"

// spareRecords for each sender keep a small store from being written anew all the time.
const spareRecords = 8

type change string

const (
	stored    change = "stored"
	delivered change = "delivered"
	begins    change = "begins" // the sender's earlier messages are delivered and forgotten
)

type record[M any] struct {
	Change  change
	Message message[M]
}

func mark[M any](c change, sender replica.ID, number uint64) record[M] {
	return record[M]{c, message[M]{Sender: sender, Number: number}}
}

func (b *Broadcast[M]) write(r record[M]) {
	b.store.Append(r)
	b.apply(r)
}

func (b *Broadcast[M]) apply(r record[M]) {
	b.records++
	switch s, number := b.streams[r.Message.Sender], r.Message.Number; r.Change {
	case begins:
		s.oldest, s.next, s.end = number, number, number
	case stored:
		s.entries[number] = &entry[M]{message: r.Message, holders: map[replica.ID]bool{}}
		s.end = max(s.end, number+1)
		b.retryLater()
	case delivered:
		s.entries[number].delivered = true
		for s.entries[s.next] != nil && s.entries[s.next].delivered {
			s.next++
		}
	}
}

// forget drops the delivered messages that all nodes have, or that have left the window.
func (b *Broadcast[M]) forget() {
	recordsMax := 0
	for _, id := range b.context.Nodes() {
		s := b.streams[id]
		for s.oldest < s.next && (s.next-s.oldest > Window || len(s.entries[s.oldest].holders) == len(b.streams)) {
			delete(s.entries, s.oldest)
			s.oldest++
		}
		recordsMax += 3*len(s.entries) + spareRecords
	}
	if b.records > recordsMax {
		b.compact()
	}
}

func (b *Broadcast[M]) compact() {
	var records []record[M]
	for _, id := range b.context.Nodes() {
		s := b.streams[id]
		records = append(records, mark[M](begins, id, s.oldest))
		for number := s.oldest; number < s.end; number++ {
			if e := s.entries[number]; e != nil {
				if records = append(records, record[M]{stored, e.message}); e.delivered {
					records = append(records, mark[M](delivered, id, number))
				}
			}
		}
	}
	b.store.Replace(records...)
	b.records = len(records)
}
