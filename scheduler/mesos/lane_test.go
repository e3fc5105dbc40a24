package mesos

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestResponseReader_ReadsEachResponseHoweverTheyArrive(t *testing.T) {
	t.Parallel()
	response := func(status int, date, body string) string {
		return fmt.Sprintf("HTTP/1.1 %d X\r\nDate: %s\r\nContent-Length: %d\r\n\r\n%s", status, date, len(body), body)
	}
	accepted := response(202, "1", "")
	stream := accepted + accepted + response(400, "1", "bad") + accepted + response(503, "1", "") +
		response(503, "1", "") + response(202, "1", "late") + response(202, "1", "late") +
		"HTTP/1.1 202 X\nContent-Length: 0\n\n" + accepted + "HTTP/1.1 202 X\nContent-Length: 0\n\n" + accepted +
		response(202, "2", "")
	const want = "202 202 400bad 202 503 503 202late 202late 202 202 202 202 202"
	for split := range len(stream) {
		parts := io.MultiReader(strings.NewReader(stream[:split]), strings.NewReader(stream[split:]))
		r := responseReader{Reader: bufio.NewReader(parts)}
		var got []string
		for _, err := r.Peek(1); err == nil; _, err = r.Peek(1) {
			status, text, err := r.next()
			require.NoError(t, err)
			got = append(got, fmt.Sprint(status, text))
		}
		require.Equal(t, want, strings.Join(got, " "), "split at %d", split)
	}
}
