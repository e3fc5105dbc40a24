// Package eventtest checks that events from Perigee conform to CloudEvents 1.0 and to the event
// catalogue. It is for use in tests.
package eventtest

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
)

// types caches api.EventTypes.
var types = api.EventTypes()

// Check returns all violations in an event's JSON, or nil.
func Check(event []byte) error {
	var attributes map[string]json.RawMessage
	if err := json.Unmarshal(event, &attributes); err != nil {
		return fmt.Errorf("the event is not a JSON object: %w", err)
	}
	problems := checkCloudEvent(attributes)
	problems = append(problems, json.Unmarshal(attributes["data"], new(api.EventData)),
		checkCatalogue(stringOf(attributes["type"]), attributes["data"]))
	if err := errors.Join(problems...); err != nil {
		return fmt.Errorf("%w\nin %s", err, event)
	}
	return nil
}

// checkCloudEvent checks an event against the JSON format of CloudEvents 1.0.
func checkCloudEvent(attributes map[string]json.RawMessage) (problems []error) {
	add := func(format string, args ...any) { problems = append(problems, fmt.Errorf(format, args...)) }
	texts := map[string]string{}
	for name, value := range attributes {
		if name == "data" {
			continue
		}
		if strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789") != "" || len(name) > 20 {
			add("attribute %q: names are lower-case letters and digits, at most 20", name)
		}
		text := stringOf(value)
		if text == "" {
			add("attribute %s is %s: it must be a non-empty string", name, value)
		}
		texts[name] = text
	}
	for _, name := range []string{"id", "source", "specversion", "type"} {
		if texts[name] == "" {
			add("attribute %s is missing", name)
		}
	}
	if texts["specversion"] != "1.0" {
		add("specversion is %q", texts["specversion"])
	}
	if _, err := url.Parse(texts["source"]); err != nil {
		add("source is not a URI reference: %v", err)
	}
	if at, ok := texts["time"]; ok {
		if _, err := time.Parse(time.RFC3339, at); err != nil {
			add("time is not in RFC 3339 format: %v", err)
		}
	}
	if texts["datacontenttype"] != "application/json" {
		add("datacontenttype is %q, and data is JSON", texts["datacontenttype"])
	}
	return problems
}

// stringOf returns the string in valid JSON, or "" for any other value.
func stringOf(value json.RawMessage) string {
	if len(value) > 0 && value[0] == '"' && !slices.Contains(value, '\\') {
		return string(value[1 : len(value)-1]) // simulations check hundreds of thousands of events
	}
	var text string
	_ = json.Unmarshal(value, &text)
	return text
}

// checkCatalogue checks an event's type and data against the catalogue.
func checkCatalogue(typ string, data json.RawMessage) error {
	name, ok := strings.CutPrefix(typ, api.EventPrefix)
	t, known := types[name]
	if !ok || !known {
		return fmt.Errorf("type %q is not in the catalogue: add it to api/eventtypes*.go", typ)
	}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(data, &fields); err != nil {
		return fmt.Errorf("data: %w", err)
	}
	for _, field := range t.Always {
		if fields[field] == nil {
			return fmt.Errorf("%s must always have %s", name, field)
		}
	}
	for field := range fields {
		if !slices.Contains(t.Always, field) && !slices.Contains(t.Sometimes, field) {
			return fmt.Errorf("%s has %s, which the catalogue does not list", name, field)
		}
	}
	return nil
}
