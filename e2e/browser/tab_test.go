package browser

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e/chromium"
)

// An empty text would pass every check that something is absent.
func TestTab_ReadsTheWholeTextDuringAReload(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/" {
			fmt.Fprint(w, `<body>first <script src="/blocks-the-parser.js"></script>last`)
		}
	}))
	t.Cleanup(server.Close)
	b := chromium.NewTab(t, server.URL)
	b.Open("/")
	chromium.Value[int](b, "document.body.textContent = 'old'; setTimeout(() => location.reload(), 100)")
	text := b.Text()
	for text == "old" {
		text = b.Text()
	}
	require.Equal(t, "first last", text)
}
