export { type ExportFlags, type ExportSource, exportTables } from './export-tables.ts';
export { stateReader } from './state-reader.ts';
export { writeQueryCsv } from './query-csv.ts';
export { type ExportProgress, fileSink, type Output, streamSink } from './sink.ts';
