package history

import "strings"

func (*sqliteFile) searchSQL(f search) (string, []any) {
	if len(f.any)+len(f.groups) == 0 {
		return `SELECT k FROM ` + f.table + ` WHERE k >= ? AND k < ? ORDER BY k DESC LIMIT ?`,
			[]any{f.from, f.to, f.limit}
	}
	name := f.table + "_terms"
	return `SELECT rowid AS k FROM ` + name + ` WHERE ` + name +
			` MATCH ? AND rowid >= ? AND rowid < ? ORDER BY rowid DESC LIMIT ?`,
		[]any{ftsQuery(f), f.from, f.to, f.limit}
}

// ftsQuery returns the search as an FTS5 query, such as ("j1z8" OR "j1z9") AND ("wrefused").
func ftsQuery(f search) string {
	groups := f.groups
	if len(f.any) > 0 {
		var alternatives []string
		for _, t := range f.any {
			alternatives = append(alternatives, string(t.appendText(nil)))
		}
		groups = append([][]string{alternatives}, groups...)
	}
	parts := make([]string, len(groups))
	for i, g := range groups {
		parts[i] = `("` + strings.Join(g, `" OR "`) + `")`
	}
	return strings.Join(parts, " AND ")
}
