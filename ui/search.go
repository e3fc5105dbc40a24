package ui

import (
	"strings"

	"github.com/perigee-sched/perigee/api"
)

type searchPage struct {
	Query string
	list[api.SearchResult]
}

// maxSearchResults is the limit of the API.
const maxSearchResults = 50

func (s *Server) addSearchPages() {
	s.addPage("/ui/search", "search", func(v *visit) (string, any, error) {
		p := &searchPage{Query: strings.TrimSpace(v.query("q"))}
		if p.Query == "" {
			return "Search", p, nil
		}
		results, err := v.Search(v.ctx(), p.Query, maxSearchResults)
		if err != nil {
			return p.Query, p, p.explain(err)
		}
		if len(results.Items) == 1 {
			return "", nil, &redirectError{pageForAPIPath(results.Items[0].Path)}
		}
		p.Listed, p.listEnd = results.Items, cutOff(results.More, "There are more matches: search for more words.")
		if results.HistoryProblem != "" {
			p.lacksHistory(results.HistoryProblem)
		}
		return p.Query, p, nil
	})
}

// pageForAPIPath returns the page that shows the resource at an API path.
func pageForAPIPath(path string) string {
	return "/ui" + strings.Replace(strings.TrimPrefix(path, "/v1"), "/run-groups?group=", "/runs?group=", 1)
}

// redirectError is an error that redirects the visitor to another page.
type redirectError struct{ path string }

func (e *redirectError) Error() string { return "see " + e.path }
