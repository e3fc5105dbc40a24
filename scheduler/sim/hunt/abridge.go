package hunt

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

func encode(v any) []byte { return must(json.Marshal(v)) }

// abridge returns a value as JSON for the trace, with sizes in place of long texts, lists and maps.
func abridge(v any) string {
	var tree any
	if err := json.Unmarshal(encode(v), &tree); err != nil {
		panic(err)
	}
	return abridgeTree(tree)
}

func abridgeTree(tree any) string {
	const maxText, maxFields = 24, 16
	var parts []string
	switch tree := tree.(type) {
	case string:
		if len(tree) > maxText {
			return fmt.Sprintf("<%.8s… %d bytes>", tree, len(tree))
		}
	case []any:
		if len(tree) > 1 {
			return fmt.Sprintf("[%s, … %d in all]", abridgeTree(tree[0]), len(tree))
		} else if len(tree) == 1 {
			return "[" + abridgeTree(tree[0]) + "]"
		}
	case map[string]any:
		names := slices.Sorted(maps.Keys(tree))
		if len(names) > maxFields {
			names = names[:2]
		}
		for _, name := range names {
			parts = append(parts, name+": "+abridgeTree(tree[name]))
		}
		if len(names) < len(tree) {
			parts = append(parts, fmt.Sprintf("… %d in all", len(tree)))
		}
		return "{" + strings.Join(parts, ", ") + "}"
	}
	return string(encode(tree))
}
