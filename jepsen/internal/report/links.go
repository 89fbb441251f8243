package report

import "regexp"

// A piece is some text, and the URL that follows it, if any.
type piece struct{ Text, URL string }

// pieces splits text after each URL. Punctuation at a URL's end belongs to the sentence.
func pieces(text string) (all []piece) {
	end := 0
	for _, at := range regexp.MustCompile(`https://\S*[^\s.,;:)]`).FindAllStringIndex(text, -1) {
		all = append(all, piece{text[end:at[0]], text[at[0]:at[1]]})
		end = at[1]
	}
	return append(all, piece{Text: text[end:]})
}
