// Package ui is the web interface. Pages are rendered in Go and updated over one event stream per tab, which
// is open only while somebody can see the page. Like the command line, the package is a client of the HTTP
// API: it has no other abilities, and the API decides what a user may see.
//
// A page consists of a route, a function that loads its data through the API client, and a template (page.go).
// Fragments of a template that are marked as live are re-rendered when something changes (live.go). A list is read
// and ended in one way (list.go). An action is declared (action.go), and gets its form and its safeguards from form.go.
// Scripts are optional: all pages work without them.
package ui
