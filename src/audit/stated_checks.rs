//! Applies the tables of series to the verification of their archives.

use std::collections::BTreeMap;
use std::sync::Arc;

use veritar_history::{SeriesTable, SeriesTables};
use veritar_io::ArchivePath;
use veritar_verify::{RequiredPattern, SurveyRequest, VerifyOptions};

use crate::error::AuditError;

/// The severities and required files of all tables.
#[derive(Default)]
pub struct StatedChecks {
    tables: Arc<SeriesTables>,
    filters: BTreeMap<String, RequiredPattern>,
}

impl StatedChecks {
    /// Compiles the patterns of `require`.
    ///
    /// # Errors
    /// A pattern is invalid.
    pub fn new(tables: &Arc<SeriesTables>) -> Result<Self, AuditError> {
        let mut filters = BTreeMap::new();
        for table in tables.iter() {
            for pattern in &table.required {
                if !filters.contains_key(pattern) {
                    let filter = RequiredPattern::new(pattern).map_err(|invalid| {
                        AuditError::Usage(format!("`require` of the series {}: {invalid}", table.name))
                    })?;
                    filters.insert(pattern.clone(), filter);
                }
            }
        }
        Ok(Self { tables: Arc::clone(tables), filters })
    }

    /// Keeps only the required files.
    #[must_use]
    pub fn without_severities(self) -> Self {
        let tables = self.tables.iter().map(|table| SeriesTable { severities: Vec::new(), ..table.clone() });
        Self { tables: Arc::new(SeriesTables::new(tables)), ..self }
    }

    /// Whether the table of `archive` changes a severity.
    pub fn has_severities_for(&self, archive: &ArchivePath) -> bool {
        self.tables.of(&archive.name()).is_some_and(|table| !table.severities.is_empty())
    }

    /// Adds what the table of `archive` asks for.
    pub fn apply(&self, archive: &ArchivePath, options: &mut VerifyOptions, survey: &mut SurveyRequest) {
        let Some(table) = self.tables.of(&archive.name()) else { return };
        options.severities = options.severities.with(&table.severities);
        survey.recorded = table.required.iter().map(|pattern| self.filters[pattern].clone()).collect();
        if !table.required.is_empty() {
            // The profile shows which archives are increments.
            survey.profile.get_or_insert_default();
        }
    }
}
