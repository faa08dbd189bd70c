package client

// SQL runs a read-only query, over [HTTP] only. Body is JSON such as {"sql":"SELECT … WHERE key = ?","parameters":["ada"]},
// or has an object of parameters for :NAME. It returns {"columns":[…],"rows":[[…],…]}. See docs/guide/how-to/query.md.
const SQL Operation = "sql"

func (to *call) sql(r Request) error {
	to.body = r.Body
	return nil
}
