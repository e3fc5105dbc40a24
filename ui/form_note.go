package ui

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/perigee-sched/perigee/internal/cut"
)

// note is the result of an action, which the next page shows.
type note struct {
	Text     string
	Warnings []string
	Token    string // text of a new token
	// Action is the path of the action's form. If a live page offers that action again, somebody has undone it, and the
	// note is removed.
	Action string
}

// A note travels in a cookie, which browsers limit to 4,096 bytes. Sealing makes it a third longer.
const (
	maxNoteSize = 2800
	maxNoteText = 1000
)

// encode returns the note within maxNoteSize. It counts the warnings that do not fit.
func (n note) encode() []byte {
	n.Text = cut.Ellipsis(n.Text, maxNoteText)
	var all []string
	for _, warning := range n.Warnings {
		all = append(all, cut.Ellipsis(warning, maxNoteText))
	}
	for shown := len(all); ; shown-- {
		n.Warnings = all[:shown:shown]
		if shown < len(all) {
			n.Warnings = append(n.Warnings, fmt.Sprintf("%d more, which the command line shows", len(all)-shown))
		}
		var text strings.Builder
		encoder := json.NewEncoder(&text)
		encoder.SetEscapeHTML(false)
		_ = encoder.Encode(n) // it has only strings
		if text.Len() <= maxNoteSize || shown == 0 {
			return []byte(text.String())
		}
	}
}

// leave responds to a form that was accepted.
func (v *visit) leave(w http.ResponseWriter, accepted *acceptance) {
	v.setNote(w, accepted.note)
	http.Redirect(w, v.r, accepted.next, http.StatusSeeOther)
}

// setNote stores a note for the next page.
func (v *visit) setNote(w http.ResponseWriter, n note) {
	if value, err := v.ui.sessions.seal(noteCookie, n.encode()); err == nil { // else the page shows the change
		http.SetCookie(w, &http.Cookie{
			Name:     noteCookie,
			Value:    value,
			Path:     v.ui.BasePath + "/ui",
			MaxAge:   60,
			HttpOnly: true,
			Secure:   v.ui.TLS,
			SameSite: http.SameSiteLaxMode,
		})
	}
}

// takeNote returns the note of the preceding action, or nil, and deletes it.
func (v *visit) takeNote(w http.ResponseWriter) (n *note) {
	text := v.ui.sessions.unseal(v.r, noteCookie)
	if text == nil {
		return nil
	}
	http.SetCookie(w, &http.Cookie{Name: noteCookie, Path: v.ui.BasePath + "/ui", MaxAge: -1})
	if json.Unmarshal(text, &n) != nil {
		return nil
	}
	return n
}
