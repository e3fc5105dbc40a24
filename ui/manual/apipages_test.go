package manual

import (
	"encoding/json"
	"html"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/httpapi"
)

var anyTag = regexp.MustCompile(`<[^>]*>`)

// words reduces a text to what Markdown must not change.
func words(text string) string {
	return strings.Join(strings.Fields(strings.NewReplacer("`", "", "\n- ", " ", "docs/", "").Replace(text)), " ")
}

func TestAPIPages_ShowEveryOperationAndField(t *testing.T) {
	t.Parallel()
	site, err := handler.site()
	require.NoError(t, err)
	document, err := httpapi.OpenAPI()
	require.NoError(t, err)
	var d openAPI
	require.NoError(t, json.Unmarshal(document, &d))
	pages := map[string]string{}
	assertShown := func(page, text string) {
		if pages[page] == "" {
			source := strings.ReplaceAll(string(site[apiDir+page+".html"]), "<br>", " ")
			pages[page] = words(html.UnescapeString(anyTag.ReplaceAllString(source, "")))
		}
		assert.True(t, strings.Contains(pages[page], words(text)), "%s lacks %q", page, text)
	}

	require.NotEmpty(t, d.Paths)
	for path, methods := range d.Paths {
		for method, op := range methods {
			assertShown(op.Tags[0], op.Summary+" "+strings.ToUpper(method)+" "+path+" "+op.Description)
			for _, p := range op.Parameters {
				assertShown(op.Tags[0], p.Description)
			}
			assert.Contains(t, string(site["reference/api.html"]), `href="api/`+op.Tags[0]+`.html"`)
		}
	}
	for name, s := range d.Components.Schemas {
		assertShown("schemas", name+" "+s.Description)
		for _, field := range s.Properties {
			assertShown("schemas", field.Description)
		}
	}
	assertShown("deploys", "Request body: DeployRequest")
	assertShown("deploys", "Decide whether a deploy continues POST to your URL")
	assertShown("tasks", "stream query stdout or stderr, default stdout")
	assertShown("tasks", "LogLine as application/x-ndjson")
	assertShown("schemas", "env map of string")
	assertShown("schemas", "artifacts array of Artifact")
	assertShown("schemas", "command array of string, required")
	require.True(t, strings.Contains(string(site["assets/search.json"]), "reference/api/deploys.html#deploy-a-spec"))
}
