package child

import (
	"bufio"
	"context"
	"net/http"
	"strings"
)

// HasEvicted reports whether the metrics of the process at an address show that rows have left its memory, and
// that it has loaded rows.
func HasEvicted(ctx context.Context, address string) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/metrics", http.NoBody)
	if err != nil {
		return false
	}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	positive := map[string]bool{}
	for lines := bufio.NewScanner(response.Body); lines.Scan(); {
		name, value, _ := strings.Cut(lines.Text(), " ")
		positive[name] = value != "0"
	}
	return positive["holdfast_store_evictions_total"] && positive["holdfast_store_loads_total"]
}
