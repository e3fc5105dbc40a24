package ui_test

import (
	"maps"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/net/html"
)

func attribute(n *html.Node, name string) (value string, ok bool) {
	i := slices.IndexFunc(n.Attr, func(a html.Attribute) bool { return a.Key == name })
	if i < 0 {
		return "", false
	}
	return n.Attr[i].Val, true
}

// formOf returns the values that a browser would send for the form of an action or of the editor.
func formOf(p page) url.Values {
	_, markup, _ := strings.Cut(p.markup, `class="fields">`)
	root, _ := html.Parse(strings.NewReader(markup)) // fails only if the reader does
	form := url.Values{}
	for n := range root.Descendants() {
		name, _ := attribute(n, "name")
		value, _ := attribute(n, "value")
		kind, _ := attribute(n, "type")
		_, isChecked := attribute(n, "checked")
		_, isSelected := attribute(n, "selected")
		switch {
		case n.Type != html.ElementNode:
		case n.Data == "input" && (kind != "checkbox" || isChecked):
			form.Set(name, value)
		case n.Data == "textarea" && n.FirstChild != nil:
			form.Set(name, strings.ReplaceAll(n.FirstChild.Data, "\n", "\r\n"))
		case n.Data == "option":
			if name, _ = attribute(n.Parent, "name"); isSelected || !form.Has(name) {
				form.Set(name, value)
			}
		}
	}
	return form
}

// send submits the form on a page, with edits.
func (b *browser) send(p page, edits url.Values) page {
	b.Helper()
	form := formOf(p)
	maps.Copy(form, edits)
	return b.read(b.PostForm(p.url, form))
}

// submit opens a form, and sends it with edits.
func (b *browser) submit(address string, edits url.Values) page {
	b.Helper()
	return b.send(b.open(address), edits)
}
