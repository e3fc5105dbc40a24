package api

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/api/strict"
)

// ParseValues parses the values that a task wrote to $PERIGEE_VALUES for downstream tasks: lines of the form
// name=value. A name on several lines gets the list of their values, as JSON.
func ParseValues(text string) (map[string]string, error) {
	values, repeated := map[string]string{}, map[string][]string{}
	n := 0
	for line := range strings.Lines(string(strict.ToUTF8OrRaw([]byte(text)))) {
		n++
		line = strict.TrimLineEnding(line)
		if strings.TrimSpace(line) == "" {
			continue
		}
		name, value, ok := strings.Cut(line, "=")
		switch {
		case !ok:
			return nil, fmt.Errorf("line %d has no =: write name=value", n)
		case !valueName().MatchString(name):
			return nil, fmt.Errorf("line %d: %q is not a name: it must be a letter or _, then up to 62 letters, "+
				"digits, _, . and -", n, strict.Shorten(name))
		case strings.ToValidUTF8(value, "") != value || strings.ContainsRune(value, 0):
			return nil, fmt.Errorf("line %d: the value of %s is not text in UTF-8", n, name)
		}
		repeated[name] = append(repeated[name], value)
		values[name] = value
	}
	for name, all := range repeated {
		if len(all) > 1 {
			var list strings.Builder
			enc := json.NewEncoder(&list)
			enc.SetEscapeHTML(false) // tasks get this text, and expect the & of a URL in it
			if err := enc.Encode(all); err != nil {
				return nil, err
			}
			values[name] = strict.TrimLineEnding(list.String())
		}
	}
	return values, nil
}

// ValuesJSON is ParseValues for a report: it returns the values as JSON, "" if there are none.
func ValuesJSON(text string) (string, error) {
	values, err := ParseValues(text)
	if err != nil || len(values) == 0 {
		return "", err
	}
	b, err := json.Marshal(values)
	if err == nil && len(b) > MaxValues {
		err = fmt.Errorf("the values are more than %d KiB as JSON", MaxValues>>10)
	}
	return string(b), err
}
