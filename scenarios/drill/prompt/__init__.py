"""The trainee's queries, their completion and help, and the text prompt that offers them."""
