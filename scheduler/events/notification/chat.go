package notification

import (
	"encoding/json"
	"strings"
)

// Text returns a message as plain text, without its title.
func (m *Message) Text() string {
	var b strings.Builder
	for _, i := range m.Items {
		if len(m.Items) > 1 || m.Rest != "" {
			b.WriteString(i.Title + "\n")
		}
		for _, line := range i.Advice {
			b.WriteString(line + "\n")
		}
		b.WriteString(i.Detail + "\n")
		if i.Link != "" {
			b.WriteString(i.Link + "\n")
		}
		b.WriteString("\n")
	}
	b.WriteString(joinNonEmpty("\n", m.Rest, m.Link))
	return strings.TrimSpace(b.String()) + "\n"
}

// Slack is the body of a request to an incoming webhook of Slack, or of a chat service that imitates it.
type Slack struct {
	Text string `json:"text"`
	// Markdown is false, so that user-supplied text is shown verbatim.
	Markdown    bool `json:"mrkdwn"`
	UnfurlLinks bool `json:"unfurl_links"`
}

// slackEscaper escapes Slack's control characters, as used in mentions, which apply even with Markdown off.
var slackEscaper = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")

// ForSlack returns a message for Slack.
func (m *Message) ForSlack() Slack {
	return Slack{Text: slackEscaper.Replace(m.Title + "\n" + m.Text())}
}

// Teams is the body of a request to a webhook of Teams Workflows: a message with one Adaptive Card.
type Teams struct {
	Type        string       `json:"type"`
	Attachments []attachment `json:"attachments"`
}

type attachment struct {
	ContentType string `json:"contentType"`
	Content     card   `json:"content"`
}

type card struct {
	Schema  string    `json:"$schema"`
	Type    string    `json:"type"`
	Version string    `json:"version"`
	Body    []element `json:"body"`
	Actions []action  `json:"actions,omitempty"`
	Teams   struct {
		Width string `json:"width"`
	} `json:"msteams"`
}

// element is a RichTextBlock. Unlike a TextBlock, it does not interpret Markdown.
type element struct {
	Type    string    `json:"type"`
	Inlines []textRun `json:"inlines"`
}

type textRun struct {
	Type   string  `json:"type"`
	Text   string  `json:"text"`
	Weight string  `json:"weight,omitempty"`
	Open   *action `json:"selectAction,omitempty"`
}

type action struct {
	Type  string `json:"type"`
	Title string `json:"title"`
	URL   string `json:"url"`
}

func openURLAction(title, url string) action {
	return action{Type: "Action.OpenUrl", Title: title, URL: url}
}

// maxTeamsBytes limits the JSON of a message. Teams drops a card above 28,672 bytes, after its workflow has accepted it.
const maxTeamsBytes = 28_000

// ForTeams returns a message for Microsoft Teams. If it is too large, the last events keep only their titles and links.
func (m *Message) ForTeams() Teams {
	for detailed := len(m.Items); ; detailed-- {
		message := m.teamsCard(detailed)
		if text, _ := json.Marshal(message); len(text) <= maxTeamsBytes || detailed == 0 { // it has only strings
			return message
		}
	}
}

// teamsCard has the advice and details of the first detailed events.
func (m *Message) teamsCard(detailed int) Teams {
	c := card{Schema: "http://adaptivecards.io/schemas/adaptive-card.json", Type: "AdaptiveCard", Version: "1.4"}
	c.Teams.Width = "Full"
	line := func(weight, text string, to *action) {
		if text != "" {
			c.Body = append(c.Body, element{
				Type: "RichTextBlock", Inlines: []textRun{{Type: "TextRun", Text: text, Weight: weight, Open: to}},
			})
		}
	}
	line("Bolder", m.Title, nil)
	link := m.Link
	for n, i := range m.Items {
		if len(m.Items) == 1 && m.Rest == "" {
			link = i.Link
		} else {
			var to *action
			if i.Link != "" {
				a := openURLAction("Open", i.Link)
				to = &a
			}
			line("", i.Title, to)
		}
		if n >= detailed {
			continue
		}
		for _, text := range i.Advice {
			line("", text, nil)
		}
		line("", i.Detail, nil)
	}
	line("", m.Rest, nil)
	if link != "" {
		c.Actions = []action{openURLAction("Open in Perigee", link)}
	}
	return Teams{
		Type:        "message",
		Attachments: []attachment{{ContentType: "application/vnd.microsoft.card.adaptive", Content: c}},
	}
}
