//! Removes the passwords that earlier releases have stored with the commands in a receipt.

use veritar_io::process::{MaskedCommand, Redactor, mask_output, program_name};

use crate::document::Receipt;

impl Receipt {
    /// Gives the commands, their digests and the messages the form in which they are written today.
    pub(super) fn mask_passwords(&mut self) {
        self.mask_output();
        let mut lines: Vec<String> = self.ran.iter().map(|ran| ran.command.clone()).collect();
        lines.extend(self.troubles.iter().filter_map(|trouble| missing_command(trouble)));

        for line in lines {
            let (whole, short) = (format!("`{line}`"), format!("`{}`", program_name(&line)));
            for trouble in &mut self.troubles {
                // Further on in a message, a command is advice.
                if trouble.trim_start_matches("cannot run ").starts_with(&whole) {
                    *trouble = trouble.replace(&whole, &short);
                }
            }

            let masked = MaskedCommand::of(&line);
            if masked.line != line {
                self.mask_texts(&line, &masked);
                self.mask_digests(&line);
            }
        }
    }

    fn mask_output(&mut self) {
        for said in self.ran.iter_mut().flat_map(|ran| &mut ran.said) {
            let masked = String::from_utf8_lossy(&mask_output(said.as_bytes(), &mut Vec::new())).into_owned();
            if masked != *said {
                for message in self.troubles.iter_mut().chain(&mut self.warnings) {
                    *message = message.replace(said.as_str(), &masked);
                }
                *said = masked;
            }
        }
    }

    fn mask_texts(&mut self, line: &str, masked: &MaskedCommand) {
        let redactor = Redactor::new(masked.passwords.iter());
        let said = self.ran.iter_mut().flat_map(|ran| &mut ran.said);
        for message in said.chain(&mut self.troubles) {
            let redacted = redactor.redact(message.replace(line, &masked.line).as_bytes());
            *message = String::from_utf8_lossy(&redacted).into_owned();
        }

        let commands = self.ran.iter_mut().map(|ran| &mut ran.command);
        for text in commands.chain(&mut self.warnings).chain(&mut self.new_warnings) {
            *text = text.replace(line, &masked.line);
        }
    }

    fn mask_digests(&mut self, line: &str) {
        let Some(scope) = self.scope.as_mut().filter(|scope| scope.command.is_some()) else { return };
        scope.set_command(line);
        if let Some(database) = self.job.as_mut().and_then(|job| job.database.as_mut()) {
            database.mask_command(scope);
        }
    }
}

/// A command whose program was not found is recorded only in this message.
fn missing_command(trouble: &str) -> Option<String> {
    let (line, _) = trouble.strip_prefix("cannot run `")?.rsplit_once("`, because")?;
    Some(line.to_owned())
}
